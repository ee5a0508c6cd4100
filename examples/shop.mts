// SPDX-License-Identifier: Apache-2.0
// A shop's jobs: reminders, urgent mail, a rate limit and reports. It posts each job to PROVIDER.
import { setTimeout as sleep } from "node:timers/promises";
import { Client, Producer, Worker } from "esker-client";

const esker = new Client(), producer = new Producer(esker), mail = ["emails.urgent", "emails"];
const send = async (body: string) => {
  if (!(await fetch(`${process.env.PROVIDER}`, { method: "POST", body })).ok) throw new Error(body);
};
const planNight = (night = Math.floor(Date.now() / 4000) + 1) => // Here a day has four seconds.
  producer.send("reports", `nightly ${night}`, { deliverAtMs: 4000 * night, idempotencyKey: `${night}` });
for (const topic of mail) await esker.createQueue("mailers", topic);
await Promise.all([esker.createQueue("reporters", "reports"), esker.createTopic("progress")]);

const reminders = await Promise.all([1, 2, 3].map((id) => producer.send("emails", `remind ${id}`, { delayMs: 3000 })));
await esker.cancelJob("mailers", reminders[1]);
if (await esker.cancelJob("mailers", reminders[2])) await producer.send("emails", "remind 3", { delayMs: 6000 });
await producer.send("emails", "flaky");
for (let i = 0; i < 200; i++) await producer.enqueue("emails", `bulk ${i}`);
await producer.send("emails.urgent", "urgent");
const [report] = await Promise.all([producer.send("reports", "export", { idempotencyKey: "export" }), planNight()]);

const workers = [1, 2].flatMap(() => [ // Eight slots that each take 445 ms send at most 18 e-mails a second.
  new Worker<string>(esker, "mailers", mail, (job) => sleep(445).then(() => send(job.value)), { maxJobs: 4 }),
  new Worker<string>(esker, "reporters", "reports", async ({ value: key }) => {
    if (key !== "export") await planNight(Math.max(Number(key.split(" ")[1]), Math.floor(Date.now() / 4000)) + 1);
    for (let i = 1; key === "export" && i < 5; i++) await sleep(1000).then(() => producer.send("progress", 25 * i, { key }));
    await send(key).then(() => producer.send("progress", `${key}.pdf`, { key }));
  }),
]);
const running = Promise.all(workers.map((worker) => worker.run()));
for (const ms of [2500, 14000]) {
  await sleep(ms);
  const { records } = await esker.call<{ records: { value: string }[] }>("GET", "/topics/progress/records?key=export");
  console.log((await esker.jobState("reporters", report)).state, records[0]?.value);
}
await Promise.all([running, ...workers.map((worker) => worker.stop()), producer.close()]);
