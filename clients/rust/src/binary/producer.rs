// SPDX-License-Identifier: Apache-2.0
//! The producer as programs see it. Its records pass through tray.rs, outbox.rs and lane.rs, and
//! their results through delivery.rs.
use super::ErrorKind::Invalid;
use super::delivery::{Delivery, ended};
use super::driver::{self, Driver};
use super::outbox::{Outbox, Waiter};
use super::tray::Trays;
use super::turn::take_turn;
use super::{ClientOptions, Error, Record, Result, Written};
use std::task::{Context, Poll, Waker, ready};
use std::{fmt, future::poll_fn, sync::Arc, time::Duration};

/// How a [`Producer`] batches. Name the fields that differ, and end with `..Default::default()`.
#[derive(Clone, Copy, Debug)]
pub struct ProducerOptions {
    /// How long a record waits for others to share its request; 5 ms.
    pub linger: Duration,
    /// The memory for records that are not acknowledged yet; 32 MiB. Further sends wait for room.
    pub buffer_bytes: usize,
    /// A record is not sent again after this time; 2 minutes.
    pub delivery_timeout: Duration,
}

impl Default for ProducerOptions {
    fn default() -> Self {
        Self {
            linger: Duration::from_millis(5),
            buffer_bytes: 32 << 20,
            delivery_timeout: Duration::from_secs(120),
        }
    }
}

/// A record on its way into a tray, with its topic and, once it has had to ask the outbox, its waiter.
type Adding<'a> = (Option<Waiter<'a>>, &'a str, Record<'a>);

/// The state of a send. Thousands of tasks wait in it, and each of their cache lines is cold when
/// they wake. The record is therefore in a box, whose memory the thread's next send reuses.
enum Stage<'a> {
    Adding(Box<Adding<'a>>),
    Buffered(Delivery, [&'a [u8]; 3]),
    Refused(Box<Error>),
}

/// Loads the first cache lines of a record's topic, key and value. A task that wakes is about to
/// free or reuse them, and would otherwise wait for memory once for each line.
#[inline]
fn prefetch([topic, key, value]: &[&[u8]; 3]) {
    let lines = [0, 64, 128, 192].map(|at| value.get(at).or(value.last()));
    std::hint::black_box((
        topic.first().copied(),
        key.first().copied(),
        lines.map(Option::<&u8>::copied),
    ));
}

/// Sends records from any number of tasks or threads. Clones share one connection and one thread.
///
/// Each record is stored once, and a partition's records keep their order, through any retries. A
/// record that the broker refuses fails alone. Only the error [`Lost`](super::ErrorKind::Lost)
/// leaves open whether a record was stored. Unless the producer was [closed](Self::close), dropping
/// the last clone blocks until all records have their result, so that a program loses none when it
/// ends. In an outage that takes up to `delivery_timeout`, so keep a clone outside the tasks that may
/// be cancelled, and close that one.
#[derive(Clone)]
pub struct Producer {
    driver: Arc<Driver<Outbox>>,
    trays: Arc<Trays>,
}

impl Producer {
    /// Blocks until it is connected; see [`PipelinedClient::connect`](super::PipelinedClient::connect).
    pub fn connect(address: &str, options: ClientOptions) -> Result<Self> {
        Self::connect_with(address, options, ProducerOptions::default())
    }

    pub fn connect_with(
        address: &str,
        options: ClientOptions,
        batching: ProducerOptions,
    ) -> Result<Self> {
        if options.producer_id.is_some() {
            return Err(
                Invalid.with("producer_id must be None, because a Producer generates its own")
            );
        }
        let outbox = Outbox::new(batching);
        let trays = outbox.trays.clone();
        Ok(Self {
            driver: Driver::start(driver::connect(address, options)?, outbox)?.into(),
            trays,
        })
    }

    /// Adds a record to this thread's tray, or else asks the outbox. See [`Trays::add`] for `waker`.
    fn poll_add<'a>(
        &'a self,
        context: &Context,
        (waiter, topic, record): &mut Adding<'a>,
        waker: Option<&Waker>,
    ) -> Poll<Result<Delivery>> {
        let numbered = record.sequence.map(|_| "a Producer numbers its records itself");
        if let Some(problem) = record.problem().or(numbered) {
            return Poll::Ready(Err(Invalid.with(format_args!("record: {problem}"))));
        }
        if waiter.is_none() {
            let mut tray = self.trays.lock(Trays::own_number());
            if let Some(route) = tray.admit(topic, record) {
                return Poll::Ready(self.trays.add(&mut tray, route, record, waker));
            }
        }
        let waiter = waiter.get_or_insert_with(|| Waiter::new(&self.driver.shared));
        waiter.poll_add(context, topic, record, waker)
    }

    /// Returns where the record is, once it is durable. Records are ordered by the first polls of
    /// their futures. Dropping the future does not withdraw a record that was already buffered.
    pub fn send<'a>(
        &'a self,
        topic: &'a str,
        record: Record<'a>,
    ) -> impl Future<Output = Result<Written>> + 'a {
        let mut stage = Stage::Adding(Box::new((None, topic, record)));
        poll_fn(move |context| match &mut stage {
            Stage::Adding(adding) => {
                let added = ready!(self.poll_add(context, adding, Some(context.waker())));
                let (_, topic, record) = &**adding;
                let parts = [topic.as_bytes(), record.key.unwrap_or_default(), record.value];
                stage = match added {
                    Ok(delivery) => Stage::Buffered(delivery, parts),
                    Err(error) => {
                        context.waker().wake_by_ref(); // A loop of refused sends must yield too.
                        Stage::Refused(error.into())
                    }
                };
                Poll::Pending
            }
            Stage::Refused(error) => Poll::Ready(Err(Error::clone(error))),
            Stage::Buffered(delivery, parts) => {
                prefetch(parts);
                delivery.poll_result(context)
            }
        })
    }

    /// Returns as soon as the record is buffered, so that one task can keep many records in flight.
    /// If the future is dropped before that, the record is not sent.
    pub async fn enqueue(&self, topic: &str, record: Record<'_>) -> Result<Delivery> {
        take_turn().await;
        let mut adding = (None, topic, record);
        poll_fn(|context| self.poll_add(context, &mut adding, None)).await
    }

    /// Sends the buffered records at once, and waits for their results. Returns the first error
    /// that any record has had since the last flush, even if its send has already returned it.
    pub async fn flush(&self) -> Result<()> {
        let shared = &self.driver.shared;
        let outcomes = shared.lock().expedite();
        shared.wake();
        for outcome in outcomes {
            ended(&outcome).await;
        }
        take_turn().await;
        shared.lock().failure.take().map_or(Ok(()), Err)
    }

    /// Refuses further records, also those of the clones, and [flushes](Self::flush). If the future is
    /// dropped, the buffered records are still sent in the background, while the process runs.
    pub fn close(self) -> impl Future<Output = Result<()>> {
        self.driver.shared.lock().is_closed = true;
        self.driver.shared.wake();
        self.driver.detach();
        async move { self.flush().await }
    }
}

impl fmt::Debug for Producer {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.debug_struct("Producer").finish_non_exhaustive()
    }
}
