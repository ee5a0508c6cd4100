// SPDX-License-Identifier: Apache-2.0
//! Makes a task yield although its futures are always ready, as they are during a backlog. Otherwise
//! no timer, signal or other task would run on its thread. This needs no help from the runtime.
use std::cell::Cell;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

/// How long a thread goes on between two yields.
const SLICE: Duration = Duration::from_millis(1);
/// Reading the clock would be a noticeable part of buffering a record, so only one in so many does.
const RECORDS_PER_CHECK: u32 = 16;

thread_local! {
    static SLICE_END: Cell<Instant> = Cell::new(Instant::now() + SLICE);
    static UNCHECKED: Cell<u32> = const { Cell::new(0) };
}

/// Poll it before an operation has any effect, so that a cancellation at the yield loses nothing. A
/// slice begins only when a yield has ended, so later operations of the same poll do not overtake.
#[derive(Default)]
pub struct Turn {
    is_yielding: bool,
}

impl Turn {
    pub fn poll(&mut self, context: &Context) -> Poll<()> {
        if self.is_yielding {
            self.resume();
        } else if Instant::now() >= SLICE_END.get() {
            self.is_yielding = true;
            UNCHECKED.set(0);
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        UNCHECKED.set(RECORDS_PER_CHECK);
        Poll::Ready(())
    }

    #[inline]
    pub fn poll_cheaply(&mut self, context: &Context) -> Poll<()> {
        match UNCHECKED.get().checked_sub(1) {
            Some(left) if !self.is_yielding => UNCHECKED.set(left),
            _ => return self.poll(context),
        }
        Poll::Ready(())
    }

    fn resume(&mut self) {
        self.is_yielding = false;
        SLICE_END.set(Instant::now() + SLICE);
    }
}

impl Drop for Turn {
    #[inline]
    fn drop(&mut self) {
        if self.is_yielding {
            self.resume();
        }
    }
}

pub async fn take_turn() {
    let mut turn = Turn::default();
    std::future::poll_fn(|context| turn.poll_cheaply(context)).await;
}
