# SPDX-License-Identifier: Apache-2.0
"""The load of job_libraries_bench.py in Python: job_worker.py LIBRARY URL QUEUE JOBS AT_ONCE.

It enqueues empty jobs, and prints the seconds in which one worker finishes them.
"""
import asyncio
import json
import sys
import time

import arq
import esker_client


class Load:
    def __init__(self, url: str, queue: str, count: str, at_once: str) -> None:
        self.url, self.queue, self.count, self.at_once = url, queue, int(count), int(at_once)
        self.handled = 0

    async def with_esker(self) -> float:
        async def handle(_: object) -> None:
            self.handled += 1
            if self.handled == self.count:
                worker.stop()

        async with esker_client.Client(self.url) as client:
            await client.create_queue(self.queue, self.queue)
            async with esker_client.Producer(client) as producer:
                for _ in range(self.count):
                    await producer.enqueue(self.queue, {})
            began = time.monotonic()
            worker = esker_client.Worker(client, self.queue, self.queue, handle,
                                         max_jobs=self.at_once)
            await worker.run()
            return time.monotonic() - began

    async def with_arq(self) -> float:
        """arq's default pause of 0.5 s between polls would decide the result, so it has none."""
        async def handle(_: object) -> None:
            self.handled += 1

        pool = await arq.create_pool(arq.connections.RedisSettings.from_dsn(self.url),
                                     default_queue_name=self.queue)
        for _ in range(self.count):
            await pool.enqueue_job("job")
        began = time.monotonic()
        worker = arq.Worker([arq.func(handle, name="job")], redis_pool=pool, queue_name=self.queue,
                            max_jobs=self.at_once, burst=True, poll_delay=0, keep_result=0,
                            handle_signals=False)
        await worker.main()
        seconds = time.monotonic() - began
        await pool.aclose()
        return seconds


async def main() -> None:
    load = Load(*sys.argv[2:])
    seconds = await (load.with_arq() if sys.argv[1] == "arq" else load.with_esker())
    print(json.dumps({"seconds": seconds, "handled": load.handled}))


if __name__ == "__main__":
    asyncio.run(main())
