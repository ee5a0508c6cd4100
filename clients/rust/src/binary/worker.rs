// SPDX-License-Identifier: Apache-2.0
//! The worker of a queue as programs see it. leases.rs has its requests.
use super::acks::{Action, Verdict};
use super::driver::{self, Driver};
use super::leases::{Leases, Limits, Taken};
use super::options::FOREVER;
use super::reply::{Promise, Reply};
use super::turn::Turn;
use super::wire::Put;
use super::{ClientOptions, Message, Result};
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

const REASON_BYTES_MAX: usize = 256;

/// Takes jobs from a queue, with [`recv`](Self::recv) or as a [`Stream`](futures_core::Stream).
///
/// A thread renews the lease of each [`Job`] for as long as the job exists, so the work may take any
/// time. Without a [`concurrency`](Self::concurrency), the worker takes jobs only while the program
/// asks for one. It outlasts any outage, and reports only permanent errors.
///
/// Dropping it is like [`close`](Self::close). But dropping the last of the worker and its jobs then
/// blocks for up to a second, until their last requests are answered.
pub struct Worker {
    /// How many jobs to take at once, from 1 to 512; 1 at first. More are faster, but wait in this
    /// worker even if others are idle.
    pub max_jobs: u32,
    /// How many jobs the program works on at once; `None` at first. It takes the place of
    /// `max_jobs`: [`recv`](Self::recv) waits while so many jobs are unfinished, and the request that
    /// finishes a job also takes the next. That saves a round trip and a flush for each job.
    pub concurrency: Option<u32>,
    /// How soon the jobs of a crashed worker go to another; at first the queue's setting.
    pub lease: Option<Duration>,
    driver: Arc<Driver<Leases>>,
    turn: Turn,
}

impl Worker {
    /// Blocks until it is connected. `queue` is the name of the group that shares the topic's jobs.
    pub fn connect(
        address: &str,
        options: ClientOptions,
        queue: &str,
        topic: &str,
    ) -> Result<Self> {
        let mut head = Vec::new();
        head.name("topic", topic)?.name("queue", queue)?;
        let leases = Leases::new(head, options.request_timeout.min(FOREVER));
        let driver = Driver::start(driver::connect(address, options)?, leases)?;
        Ok(Self {
            max_jobs: 1,
            concurrency: None,
            lease: None,
            driver: driver.into(),
            turn: Turn::default(),
        })
    }

    /// The next job. Dropping the future loses none: a job that was on its way goes to the next
    /// call, or back to the queue after a second.
    pub async fn recv(&mut self) -> Result<Job> {
        let mut asking = Asking { worker: self, is_answered: false };
        let job = poll_fn(|context| asking.worker.poll_job(context)).await;
        asking.is_answered = true;
        job
    }

    /// Returns the jobs that were not handed out, and waits until the broker has confirmed that and
    /// all replies so far. It takes up to `request_timeout`, and goes on in the background if the
    /// reply is dropped. Jobs that the program still has stay valid.
    pub fn close(self) -> Reply {
        let (promise, reply) = Reply::new();
        self.driver.shared.lock().close(promise);
        self.driver.detach();
        reply
    }

    fn poll_job(&mut self, context: &Context) -> Poll<Result<Job>> {
        ready!(self.turn.poll(context));
        let mut leases = self.driver.shared.lock();
        leases.unasked_since = None;
        leases.limits = Limits {
            max_jobs: self.max_jobs.max(1),
            concurrency: self.concurrency.map(|slots| slots.max(1)),
            lease_ms: self
                .lease
                .map_or(0, |time| time.as_millis().clamp(1, u32::MAX.into()) as u32),
        };
        while let Some(taken) = leases.ready.pop_front() {
            if leases.may_hand_out(&taken) {
                return Poll::Ready(Ok(Job {
                    driver: self.driver.clone(),
                    taken,
                    is_settled: false,
                }));
            }
            // Another worker may have it by now.
            leases.settle(&taken, Verdict::UNSEEN, None);
            self.driver.shared.wake();
        }
        if let Some(error) = leases.error.take() {
            return Poll::Ready(Err(error));
        }
        leases.waker = Some(context.waker().clone());
        self.driver.shared.wake();
        Poll::Pending
    }
}

/// Withdraws the request for a job when its future is dropped.
struct Asking<'a> {
    worker: &'a mut Worker,
    is_answered: bool,
}

impl Drop for Asking<'_> {
    fn drop(&mut self) {
        if !self.is_answered {
            self.worker.driver.shared.lock().unasked_since.get_or_insert_with(Instant::now);
            self.worker.driver.shared.wake();
        }
    }
}

/// The stream never ends.
impl futures_core::Stream for Worker {
    type Item = Result<Job>;
    fn poll_next(self: Pin<&mut Self>, context: &mut Context) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_job(context).map(Some)
    }
}

impl fmt::Debug for Worker {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.debug_struct("Worker")
            .field("max_jobs", &self.max_jobs)
            .field("concurrency", &self.concurrency)
            .field("lease", &self.lease)
            .finish_non_exhaustive()
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.driver.shared.lock().is_closed = true;
        self.driver.shared.wake();
    }
}

/// A leased job. A reply waits out any outage. It fails with
/// [`Revoked`](super::ErrorKind::Revoked) if the lease ran out, and another worker has taken the job.
/// Dropping the job, as an early return or a panic does, releases it.
#[must_use = "a job that is dropped counts as a failed delivery"]
pub struct Job {
    driver: Arc<Driver<Leases>>,
    taken: Taken,
    is_settled: bool,
}

impl Job {
    pub fn message(&self) -> Message<'_> {
        self.taken.record.first()
    }

    /// How often the job has been delivered, including this time.
    pub fn delivery_count(&self) -> u32 {
        self.taken.delivery_count.into()
    }

    /// Whether the lease could not be renewed in time, so that another worker may have the job.
    pub fn is_lost(&self) -> bool {
        self.driver.shared.lock().is_lost(&self.taken)
    }

    /// The job is done.
    pub fn accept(self) -> Reply {
        self.reply(Action::Accept, None, "")
    }

    /// The job has failed, and is delivered again after the queue's back-off. If that was its last
    /// delivery, its dead letter has the first 256 bytes of `reason`.
    pub fn release(self, reason: &str) -> Reply {
        self.reply(Action::Release, None, reason)
    }

    /// The job is delivered again after `delay`, and this delivery does not count.
    pub fn postpone(self, delay: Duration) -> Reply {
        self.reply(Action::Postpone, Some(delay), "")
    }

    /// The job can never succeed, and becomes a dead letter with this reason.
    pub fn reject(self, reason: &str) -> Reply {
        self.reply(Action::Reject, None, reason)
    }

    fn reply(mut self, action: Action, delay: Option<Duration>, reason: &str) -> Reply {
        let (promise, reply) = Reply::new();
        let end =
            (0..=reason.len().min(REASON_BYTES_MAX)).rfind(|&end| reason.is_char_boundary(end));
        self.settle(Verdict(action, delay, reason[..end.unwrap_or(0)].into()), Some(promise));
        let driver = self.driver.clone();
        drop(self);
        if let Some(last) = Arc::into_inner(driver) {
            last.detach(); // The caller awaits the reply instead.
        }
        reply
    }

    fn settle(&mut self, verdict: Verdict, promise: Option<Promise>) {
        self.is_settled = true;
        self.driver.shared.lock().settle(&self.taken, verdict, promise);
        self.driver.shared.wake();
    }
}

impl fmt::Debug for Job {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.debug_struct("Job")
            .field("delivery_count", &self.delivery_count())
            .field("message", &self.message())
            .finish_non_exhaustive()
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        if !self.is_settled {
            self.settle(Verdict(Action::Release, None, "the worker dropped the job".into()), None);
        }
    }
}
