// SPDX-License-Identifier: Apache-2.0
//! Futures that need no runtime, and the way to wait for one without a runtime.
use super::{ErrorKind::Closed, Result, turn::Turn};
use std::fmt;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker, ready};
use std::thread::{self, Thread};
use std::time::Instant;

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Blocks this thread until a future of this crate is ready. It is for programs without a runtime.
pub fn block_on<F: Future>(future: F) -> F::Output {
    block_until(None, future).expect("there is no deadline")
}

pub(super) fn block_until<F: Future>(deadline: Option<Instant>, future: F) -> Option<F::Output> {
    thread_local!(static WAKER: Waker = Arc::new(Unpark(thread::current())).into());
    let mut future = pin!(future);
    WAKER.with(|waker| {
        loop {
            if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(waker)) {
                return Some(output);
            }
            match deadline {
                Some(deadline) => {
                    thread::park_timeout(deadline.checked_duration_since(Instant::now())?)
                }
                None => thread::park(),
            }
        }
    })
}

#[derive(Default)]
struct Slot {
    result: Option<Result<()>>,
    waker: Option<Waker>,
}

/// The broker's confirmation of a request. The request is sent even if this is never awaited.
#[must_use = "the reply tells whether the request went well"]
pub struct Reply(Arc<Mutex<Slot>>, Turn);

/// The other end of a [`Reply`]. If it is dropped unkept, the reply is an error.
pub(super) struct Promise(Arc<Mutex<Slot>>);

impl Reply {
    pub(super) fn new() -> (Promise, Self) {
        let slot = Arc::<Mutex<Slot>>::default();
        (Promise(slot.clone()), Self(slot, Turn::default()))
    }
}

impl fmt::Debug for Reply {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.debug_struct("Reply").finish_non_exhaustive()
    }
}

impl Future for Reply {
    type Output = Result<()>;
    fn poll(mut self: Pin<&mut Self>, context: &mut Context) -> Poll<Result<()>> {
        ready!(self.1.poll_cheaply(context));
        let mut slot = self.0.lock().expect("nothing panics with the slot");
        slot.waker = slot.result.is_none().then(|| context.waker().clone());
        slot.result.clone().map_or(Poll::Pending, Poll::Ready)
    }
}

impl Promise {
    /// Returns the task to wake.
    pub fn keep(self, result: Result<()>) -> Option<Waker> {
        let mut slot = self.0.lock().expect("nothing panics with the slot");
        slot.result = Some(result);
        slot.waker.take()
    }
}

impl Drop for Promise {
    fn drop(&mut self) {
        let mut slot = self.0.lock().expect("nothing panics with the slot");
        slot.result
            .get_or_insert_with(|| Err(Closed.with("the client was closed before the answer")));
        let waker = slot.waker.take();
        drop(slot);
        waker.into_iter().for_each(Waker::wake);
    }
}
