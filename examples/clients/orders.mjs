// SPDX-License-Identifier: Apache-2.0
// Writes two records, and reads them as a consumer group, over HTTP.
// Concurrent produce requests can reach the broker in any order. To keep records in order, await
// each request before you send the next, or put the records into one request.
const server = process.env.ESK_SERVER ?? "http://127.0.0.1:9000";
const headers = { authorization: `Bearer ${process.env.ESK_KEY ?? "none"}` };

/** @type {(path: string, body?: object, tolerated?: number) => Promise<any>} */
async function call(path, body, tolerated) {
  const method = body ? "POST" : "GET";
  const response = await fetch(server + path, { method, headers, body: JSON.stringify(body) });
  if (!response.ok && response.status !== tolerated)
    throw new Error(`${response.status}: ${await response.text()}`);
  return response.json();
}

await call("/topics", { name: "orders" }, 409); // 409: the topic exists
await call("/topics/orders/produce", {
  records: [{ key: "user-1", value: "checkout" }, { key: "user-2", value: "café" }],
});

const page = await call("/groups/billing/consume?topic=orders&partition=0&wait_ms=10000");
for (const { offset, key, value } of page.records) console.log(`${offset} ${key} ${value}`);
await call("/groups/billing/commit", { topic: "orders", partition: 0, offset: page.next_offset });
