// SPDX-License-Identifier: Apache-2.0
//! How the results of a producer's records reach the tasks that await them. A record gets its
//! [`Delivery`] while it is still in a tray, so the delivery first learns the record's batch from a
//! [`Slip`], and then its result from that batch's [`Outcome`].
use super::{Error, Result, Written, turn::Turn};
use std::fmt;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::task::{Context, Poll, Waker, ready};

fn lock(wakers: &Mutex<Vec<Waker>>) -> MutexGuard<'_, Vec<Waker>> {
    wakers.lock().expect("nothing panics with the wakers")
}

/// A value that is set once, and the tasks that await it.
pub struct Awaited<T> {
    value: OnceLock<T>,
    wakers: Mutex<Vec<Waker>>,
}

impl<T> Awaited<T> {
    pub fn new() -> Arc<Self> {
        Arc::new(Self { value: OnceLock::new(), wakers: Mutex::default() })
    }

    /// Adds the waiting tasks to `wakers`.
    pub fn set(&self, value: T, wakers: &mut Vec<Waker>) {
        let _ = self.value.set(value);
        wakers.append(&mut lock(&self.wakers));
    }

    /// `slot` is the caller's place among the wakers.
    fn poll(&self, slot: &mut Option<u32>, context: &Context) -> Poll<&T> {
        if let Some(value) = self.value.get() {
            return Poll::Ready(value);
        }
        let mut wakers = lock(&self.wakers);
        match (self.value.get(), *slot) {
            (Some(value), _) => return Poll::Ready(value),
            (None, Some(slot)) => wakers[slot as usize].clone_from(context.waker()),
            (None, None) => {
                *slot = Some(wakers.len() as u32);
                wakers.push(context.waker().clone());
            }
        }
        Poll::Pending
    }
}

/// The result of each record of a batch.
pub type Outcome = Awaited<Vec<std::result::Result<Written, Arc<Error>>>>;

/// Where the records of one collection went.
pub struct Sheet {
    pub outcomes: Vec<Arc<Outcome>>,
    /// For each record: an index into `outcomes`, and the record's index in that batch.
    pub places: Vec<(u32, u32)>,
    pub relay: Arc<Relay>,
}

/// The sheet of some records of a tray, and the place of that tray's first record on it.
pub type Slip = Awaited<(Arc<Sheet>, usize)>;

/// The tasks that are to be woken. Waking a task from another thread costs a system call, so the
/// producer's thread wakes only one task of a batch, and the first that runs wakes the others.
#[derive(Default)]
pub struct Relay {
    wakers: Mutex<Vec<Waker>>,
    /// Whether there are any. It changes only under the lock.
    is_due: AtomicBool,
}

impl Relay {
    pub fn is_due(&self) -> bool {
        self.is_due.load(Relaxed)
    }

    /// Takes all tasks but one, which the caller must wake.
    pub fn pass(&self, mut wakers: Vec<Waker>) -> Option<Waker> {
        let first = wakers.pop();
        if !wakers.is_empty() {
            let mut relayed = lock(&self.wakers);
            relayed.append(&mut wakers);
            self.is_due.store(true, Relaxed);
        }
        first
    }

    /// Removes the tasks, and returns them in the order of their addresses. Thousands of tasks have
    /// left the processor's caches while they waited, and it can prefetch them in that order.
    pub fn take(&self) -> Vec<Waker> {
        let mut guard = lock(&self.wakers);
        self.is_due.store(false, Relaxed);
        let mut wakers = std::mem::take(&mut *guard);
        drop(guard);
        wakers.sort_by_key(Waker::data);
        wakers
    }
}

/// The result of a buffered record. The record is sent even if this is dropped.
pub struct Delivery {
    slip: Arc<Slip>,
    /// The record's index in its tray.
    index: u32,
    /// Its places among the wakers of the slip and of the outcome.
    slots: [Option<u32>; 2],
    turn: Turn,
}

impl Delivery {
    pub(super) fn new(slip: &Arc<Slip>, index: usize) -> Self {
        Self { slip: slip.clone(), index: index as u32, slots: [None; 2], turn: Turn::default() }
    }

    /// Takes no turn, which suits a send, because that has yielded once already.
    pub(super) fn poll_result(&mut self, context: &Context) -> Poll<Result<Written>> {
        let (sheet, first) = ready!(self.slip.poll(&mut self.slots[0], context));
        if sheet.relay.is_due() {
            sheet.relay.take().into_iter().for_each(Waker::wake);
        }
        let (batch, index) = sheet.places[first + self.index as usize];
        let results = ready!(sheet.outcomes[batch as usize].poll(&mut self.slots[1], context));
        Poll::Ready(results[index as usize].clone().map_err(Arc::unwrap_or_clone))
    }
}

impl fmt::Debug for Delivery {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.debug_struct("Delivery").finish_non_exhaustive()
    }
}

impl Future for Delivery {
    type Output = Result<Written>;
    fn poll(mut self: Pin<&mut Self>, context: &mut Context) -> Poll<Self::Output> {
        ready!(self.turn.poll_cheaply(context));
        self.poll_result(context)
    }
}

/// Waits until a batch has ended.
pub async fn ended(outcome: &Outcome) {
    let mut slot = None;
    std::future::poll_fn(|context| outcome.poll(&mut slot, context).map(drop)).await;
}
