// SPDX-License-Identifier: Apache-2.0
// Runs the commands of harness/client_packages.py with the TypeScript package.
import { createInterface } from "node:readline";
import { Client, Consumer, Producer, Worker } from "../../../clients/typescript/src/index.ts";

const toJson = (_, value) => (value instanceof Uint8Array ? { bytes: value.toHex() } : value);
const fromJson = (_, value) => (value?.bytes ? Uint8Array.fromHex(value.bytes) : value);
const say = (line) => console.log(JSON.stringify(line, toJson));
const [servers, clientOptions, producerOptions] = JSON.parse(process.argv[2]);
const log = (text) => say({ event: "log", text });
const client = new Client(servers, { ...clientOptions, log });
const producer = new Producer(client, producerOptions);
const [services, gates, postponed] = [[], new Map(), new Set()];
const gate = (name) => gates.getOrInsertComputed(name, () => Promise.withResolvers());

async function handle(job) {
  say({ event: "start", ...job, signal: undefined, valueError: job.valueError ?? null });
  const { does, name } = job.value ?? {};
  if (does === "wait") await gate(name).promise;
  if (does === "fail" && (job.deliveryCount ?? 1) === 1) throw new Error("no mail server");
  if (does === "reject") job.reject("no such address");
  if (does === "postpone" && postponed.size < postponed.add(name).size) job.postpone(10);
  say({ event: "end", value: job.value, isLost: job.signal?.aborted ?? false });
}

function serve(Kind, group, topics, options) {
  services.push(new Kind(client, group, topics, handle, options));
  return services.at(-1).run();
}

const commands = {
  work: (...given) => serve(Worker, ...given),
  consume: (...given) => serve(Consumer, ...given),
  stop: () => Promise.all(services.splice(0).map((service) => service.stop())),
  finish: (name) => gate(name).resolve(),
  async feed(topic, options) {
    for await (const event of client.feed(topic, options)) {
      say({ event: "feed", ...event, valueError: event.valueError ?? null });
    }
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [id, name, given, options] = JSON.parse(line, fromJson);
  const owner = [commands, producer, client].find((each) => name in each);
  (async () => owner[name](...given, options))().then(
    (result) => say({ id, result: result ?? null }),
    ({ name, code = null, maybeWritten = null, message }) =>
      say({ id, error: { name, code, maybeWritten, message } }));
}
