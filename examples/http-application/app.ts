// SPDX-License-Identifier: Apache-2.0
// A producer, a worker, a group member and a live feed over HTTP, for Node 26 and for browsers.
// See docs/guides/http-application.md.

export const esker = { server: "http://localhost:9000", key: "none" };
const sleep = (seconds: number) => new Promise((wake) => setTimeout(wake, 1000 * seconds));
const isFinal = (status: number) => status >= 400 && status < 500 && ![408, 429].includes(status);

async function call(path: string, body?: object, method = "POST") {
  const headers = { "X-Es-Key": esker.key };
  // All attempts end within the ten minutes for which a topic remembers an idempotency key.
  for (const pause of [1, 2, 4, 8, 15, 30, 30, 30, 0]) {
    const init = { method, headers, body: JSON.stringify(body), signal: AbortSignal.timeout(40e3) };
    const reply = await fetch(esker.server + path, init).catch(() => null);
    const json = await reply?.json().catch(() => null);
    // The worker reports NOT_HELD, which means that it has lost its lease.
    if (json && (reply?.ok || json.code === "NOT_HELD")) return json;
    if (reply && isFinal(reply.status)) throw new Error(json?.error ?? reply.statusText);
    await sleep(pause);
  }
  throw new Error(`${path} has failed nine times, and may have taken effect`);
}

export async function produce(topic: string, value: unknown, fields: object = {}) {
  const records = [{ value, idempotency_key: crypto.randomUUID(), ...fields }];
  return (await call(`/topics/${topic}/produce`, { encoding: "json", records })).results[0];
}

export async function work<T>(group: string, topic: string, handle: (value: T) => unknown) {
  for (;;) {
    const got = await call(`/groups/${group}/take`, { topic, wait_ms: 20e3, encoding: "json" });
    if (!got.lease) continue;
    const release = (error: unknown) => ({ action: "release", reason: String(error) });
    const ack = (fields: object) => call(`/groups/${group}/ack`, { lease: got.lease, ...fields });
    const renew = () => ack({ action: "renew" }).catch(console.error);
    const renewals = setInterval(renew, got.lease_ms / 3);
    const handled = Promise.resolve(got.records[0].value).then(handle);
    const outcome = await handled.then(() => ({ action: "accept" }), release);
    clearInterval(renewals);
    if ((await ack(outcome)).error) {
      console.error(`the lease of offset ${got.records[0].offset} was lost, so the job may run again`);
    }
  }
}

// --- A member of a consumer group ---

export async function consume<T>(group: string, topic: string, handle: (value: T) => unknown) {
  let member = await call(`/groups/${group}/join`, { topics: [topic] });
  for (;;) {
    const { member_id, generation } = member;
    const beat = await call(`/groups/${group}/heartbeat`, { member_id, generation });
    if (beat.status !== "ok") {
      // The group has rebalanced, or has removed this member.
      member = await call(`/groups/${group}/join`, { member_id, topics: [topic] });
    }
    let isIdle = true;
    for (const { partition } of member.assignment) {
      const query = `topic=${topic}&partition=${partition}&encoding=json`;
      const page = await call(`/groups/${group}/consume?${query}`, undefined, "GET");
      if (page.records.length === 0) continue;
      for (const record of page.records) await handle(record.value);
      const place = { topic, partition, offset: page.next_offset };
      await call(`/groups/${group}/commit`, { member_id, ...place });
      isIdle = false;
    }
    if (isIdle) await sleep(0.5);
  }
}

// --- A live feed. EventSource cannot send a key, and gives up when a proxy responds with 502. ---

export async function feed<T>(topic: string, show: (value: T) => unknown) {
  for (let id = ""; ; await sleep(1)) {
    const headers = { "X-Es-Key": esker.key, "Last-Event-ID": id };
    const url = `${esker.server}/topics/${topic}/tail?encoding=json`;
    const reply = await fetch(url, { headers }).catch(() => null);
    if (reply && isFinal(reply.status)) throw new Error(await reply.text());
    const reader = reply?.body?.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = ""; ; ) {
      const text = (await reader?.read().catch(() => null))?.value;
      if (text === undefined) break;
      const events = (rest + text).split("\n\n");
      rest = events.pop() ?? "";
      for (const lines of events.map((event) => event.split("\n"))) {
        if (lines[0].startsWith("data: ")) await show(JSON.parse(lines[0].slice(6)).value);
        id = lines.find((line) => line.startsWith("id: "))?.slice(4) ?? id;
      }
    }
  }
}
