// SPDX-License-Identifier: Apache-2.0
//! Exposes TiKV's raft-rs to C through the four functions of `raft_private.h`. Payloads never enter
//! this crate, and the library's own encoding is never stored or sent. All `unsafe` code is in this
//! file.

pub mod interface;
mod log;
mod replica;
mod translation;

use interface::{Entry, Outcome, Progress, Start, Step};
pub use replica::Replica;
use std::mem::MaybeUninit;
use std::panic::{catch_unwind, AssertUnwindSafe};

unsafe fn borrow_entries<'a>(first: *const Entry, count: usize) -> &'a [Entry] {
    match count {
        0 => &[],
        _ => unsafe { std::slice::from_raw_parts(first, count) },
    }
}

/// # Safety
/// `start.entries` must point to `start.entry_count` entries.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn eski_raft_create(start: &Start) -> Option<Box<Replica>> {
    let entries = unsafe { borrow_entries(start.entries, start.entry_count) };
    catch_unwind(|| Box::new(Replica::new(start, entries))).ok()
}

/// # Safety
/// `step.entries` must point to as many entries as `step.message` counts.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn eski_raft_step(
    replica: &mut Replica,
    step: &Step,
    outcome: &mut MaybeUninit<Outcome>,
) -> bool {
    let count = step.message.map_or(0, |message| message.count as usize);
    let entries = unsafe { borrow_entries(step.entries, count) };
    catch_unwind(AssertUnwindSafe(|| {
        outcome.write(replica.step(step, entries));
    }))
    .is_ok()
}

#[unsafe(no_mangle)]
pub extern "C" fn eski_raft_progress(replica: &Replica, other: u64) -> Progress {
    replica.progress(other)
}

#[unsafe(no_mangle)]
pub extern "C" fn eski_raft_destroy(replica: Box<Replica>) {
    drop(replica);
}
