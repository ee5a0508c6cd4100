// SPDX-License-Identifier: Apache-2.0
//! Each thread puts its records into a tray of its own, because threads that share a lock and the
//! batches spend most of their time passing cache lines to each other.
//!
//! A thread may use its tray without the outbox's lock while the tray has the topic's route and
//! enough credit. The outbox grants both, and takes them back when it collects the trays. A common
//! counter numbers the records, so that the collection restores their order.
use super::delivery::{Delivery, Slip};
use super::lane::{Encoded, RECORD_OVERHEAD_BYTES};
use super::{Partitioner, Record, Result};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Waker;

/// Further threads share the trays.
const TRAY_COUNT: usize = 16;
/// A tray with so many bytes is collected at once, so that full batches need not linger.
const TRAY_BYTES_MAX: usize = 512 << 10;
/// Deliveries count their references to a slip, and so few of them mostly end in one thread.
const SLIP_RECORDS: usize = 32;

/// What a thread needs to know about a topic.
#[derive(Clone, Copy)]
pub struct Route {
    pub topic: usize,
    pub partitioner: Partitioner,
    pub count: u32,
    /// The partitioner is recent enough for a key.
    pub takes_keys: bool,
}

pub struct Entry {
    pub order: u64,
    pub topic: usize,
    /// `None` if the outbox chooses.
    pub partition: Option<u32>,
    pub record: Encoded,
    pub waker: Option<Waker>,
}

#[derive(Default)]
pub struct Tray {
    pub routes: BTreeMap<Arc<str>, Route>,
    /// The memory that the outbox has reserved for further records.
    pub credit: usize,
    pub bytes: Vec<u8>,
    pub entries: Vec<Entry>,
    pub slips: Vec<Arc<Slip>>,
}

impl Tray {
    /// Returns the record's route if the tray may take the record.
    pub fn admit(&self, topic: &str, record: &Record) -> Option<Route> {
        let has_credit = record.value.len() + RECORD_OVERHEAD_BYTES <= self.credit;
        let route = self.routes.get(topic).copied();
        route.filter(|route| has_credit && (route.takes_keys || record.key.is_none()))
    }

    pub fn is_full(&self) -> bool {
        self.memory_bytes() >= TRAY_BYTES_MAX
    }

    pub fn memory_bytes(&self) -> usize {
        self.bytes.len() + self.entries.len() * RECORD_OVERHEAD_BYTES
    }

    pub fn clear(&mut self) {
        self.routes.clear();
        self.credit = 0;
        self.entries.clear();
        self.slips.clear();
        self.bytes.clear();
        self.bytes.shrink_to(2 * TRAY_BYTES_MAX);
    }
}

/// A value on cache lines of its own.
#[derive(Default)]
#[repr(align(128))]
struct Apart<T>(T);

#[derive(Default)]
pub struct Trays {
    all: [Apart<Mutex<Tray>>; TRAY_COUNT],
    order: Apart<AtomicU64>,
}

impl Trays {
    pub fn own_number() -> usize {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        thread_local!(static NUMBER: usize = THREADS.fetch_add(1, Relaxed) % TRAY_COUNT);
        NUMBER.with(|number| *number)
    }

    /// A caller that needs the outbox's lock too must take that first.
    pub fn lock(&self, number: usize) -> MutexGuard<'_, Tray> {
        self.all[number].0.lock().expect("nothing panics with a tray")
    }

    /// `waker` is woken by the record's result, without a first poll of the delivery.
    pub fn add(
        &self,
        tray: &mut Tray,
        route: Route,
        record: &Record,
        waker: Option<&Waker>,
    ) -> Result<Delivery> {
        let partition = match (record.partition, record.key) {
            (None, Some(key)) => Some(route.partitioner.checked_partition_of(key, route.count)?),
            (partition, _) => partition,
        };
        let (index, before) = (tray.entries.len(), tray.memory_bytes());
        if index % SLIP_RECORDS == 0 {
            tray.slips.push(Slip::new());
        }
        let delivery = Delivery::new(&tray.slips[index / SLIP_RECORDS], index);
        tray.entries.push(Entry {
            order: self.order.0.fetch_add(1, Relaxed),
            topic: route.topic,
            partition,
            waker: waker.cloned(),
            record: Encoded::new(record, &mut tray.bytes),
        });
        tray.credit = tray.credit.saturating_sub(tray.memory_bytes() - before);
        Ok(delivery)
    }
}
