// SPDX-License-Identifier: Apache-2.0
//! The state of a producer: its topics with their lanes, and the tasks that wait to add a record.
mod waiter;

use super::ErrorKind::{Invalid, Unavailable};
use super::delivery::{Delivery, Outcome, Relay, Sheet};
use super::driver::{Link, Machine, REQUESTS_MAX};
use super::lane::{Encoded, Lane, Spares};
use super::numbering::random_id;
use super::options::FOREVER;
use super::tray::{Route, Trays};
use super::wire::{self, Put, Reader};
use super::{Answer, Error, Partitioner, ProducerOptions, Record, Result};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::task::Waker;
use std::time::{Duration, Instant};
pub use waiter::Waiter;

/// So long an added partition may go unnoticed.
const LAYOUT_INTERVAL: Duration = Duration::from_secs(2);
/// After this time without a record, a topic's layout is no longer followed.
const UNUSED: Duration = Duration::from_secs(300);
/// If the task that was woken has not woken the others by then, the thread does.
const RELAY: Duration = Duration::from_millis(10);
/// A broker that has stored nothing for so long, and is unavailable, is left for another.
const PATIENCE: Duration = Duration::from_secs(2);
/// The memory that a tray gets at a time.
const CREDIT_BYTES: usize = 64 << 10;
/// The lane of records that the broker routes by their idempotency key.
const ANY_PARTITION: u32 = u32::MAX;

#[derive(Clone, Copy)]
struct Layout {
    partitioner: Partitioner,
    count: u32,
    time: Instant,
}

struct Topic {
    name: Arc<str>,
    lanes: BTreeMap<u32, Lane>,
    layout: Option<Layout>,
    /// When to ask for the layout; `None` while a request is out, or the topic is unused.
    layout_due: Option<Instant>,
    is_asking: bool,
    /// The number of lookups that have ended, and the error of the last one.
    lookups: u64,
    error: Option<Error>,
    /// The tasks that wait for the layout, and those that must not overtake them, by arrival.
    waiters: BTreeMap<u64, Waker>,
    /// Since when the layout is known, and yet no waiter has left.
    stalled_since: Option<Instant>,
    used: Instant,
    has_keys: bool,
    /// A layout was requested after the first key was stored.
    is_hash_final: bool,
    /// The partition that gets the records without a key, until its batch is full or sent.
    turn: u32,
}

impl Topic {
    /// Returns the lane of a record that has neither a key nor a partition.
    fn choose(&mut self, record: &Encoded) -> u32 {
        let count = self.layout.map_or(1, |layout| layout.count);
        // A topic with one partition keeps the order of all records, so they share a lane.
        if record.has_idempotency_key && count > 1 {
            return ANY_PARTITION;
        }
        self.turn %= count;
        if !self.lanes.get(&self.turn).is_some_and(|lane| lane.is_open_for(record)) {
            let is_sound = |next: &u32| {
                self.lanes
                    .get(next)
                    .is_none_or(|lane| lane.failures == 0 || lane.batches.is_empty())
            };
            let mut others = (1..=count).map(|step| (self.turn + step) % count);
            self.turn = others.find(is_sound).unwrap_or(self.turn);
        }
        self.turn
    }
}

pub enum Request {
    Layout(usize),
    Write { topic: usize, partition: u32, is_retry: bool },
}

pub struct Outbox {
    options: ProducerOptions,
    id: String,
    numbers: BTreeMap<String, usize>,
    topics: Vec<Topic>,
    /// The lanes that have batches, and no request in flight.
    ready: VecDeque<(usize, u32)>,
    pub trays: Arc<Trays>,
    /// The trays that have records, and the time of the first.
    open_trays: Vec<usize>,
    opened: Instant,
    /// The part of `used_bytes` that the trays have, for records and as credit.
    tray_bytes: usize,
    spares: Spares,
    retries_in_flight: usize,
    used_bytes: usize,
    /// The tasks that wait for room, in the order of their arrival.
    queue: BTreeMap<u64, Waker>,
    arrivals: u64,
    relay: Arc<Relay>,
    /// The tasks that await collected slips. The thread's next turn wakes them.
    wakers: Vec<Waker>,
    /// When the thread takes over the relay.
    relay_due: Option<Instant>,
    last_stored: Instant,
    is_stopping: bool,
    pub is_closed: bool,
    pub failure: Option<Error>,
}

impl Outbox {
    pub fn new(mut options: ProducerOptions) -> Self {
        options.linger = options.linger.min(FOREVER);
        options.delivery_timeout = options.delivery_timeout.min(FOREVER);
        Self {
            options,
            id: random_id(),
            numbers: BTreeMap::new(),
            topics: Vec::new(),
            ready: VecDeque::new(),
            trays: Arc::default(),
            open_trays: Vec::new(),
            opened: Instant::now(),
            tray_bytes: 0,
            spares: Vec::new(),
            retries_in_flight: 0,
            used_bytes: 0,
            queue: BTreeMap::new(),
            arrivals: 0,
            relay: Arc::default(),
            wakers: Vec::new(),
            relay_due: None,
            last_stored: Instant::now(),
            is_stopping: false,
            is_closed: false,
            failure: None,
        }
    }

    fn enter_topic(&mut self, name: &str) -> Result<usize> {
        if let Some(&number) = self.numbers.get(name) {
            return Ok(number);
        }
        if !(1..=wire::NAME_BYTES_MAX).contains(&name.len()) {
            return Err(Invalid.with("topic: it is empty, or too long"));
        }
        self.numbers.insert(name.into(), self.topics.len());
        self.topics.push(Topic {
            name: name.into(),
            lanes: BTreeMap::new(),
            layout: None,
            layout_due: None,
            is_asking: false,
            lookups: 0,
            error: None,
            waiters: BTreeMap::new(),
            stalled_since: None,
            used: Instant::now(),
            has_keys: false,
            is_hash_final: false,
            turn: getrandom::u32().unwrap_or(0),
        });
        Ok(self.topics.len() - 1)
    }

    /// Puts a record into this thread's tray. If no task waits, the tray may then take more records
    /// of the topic by itself. Also returns whether the producer's thread needs a turn.
    fn add(
        &mut self,
        number: usize,
        layout: Layout,
        record: &Record,
        waker: Option<&Waker>,
        is_alone: bool,
    ) -> Result<(Delivery, bool)> {
        let topic = &mut self.topics[number];
        topic.has_keys |= record.key.is_some();
        topic.used = Instant::now();
        let Layout { partitioner, count, .. } = layout;
        let route = Route { topic: number, partitioner, count, takes_keys: topic.has_keys };
        let own = Trays::own_number();
        let mut tray = self.trays.lock(own);
        let before = tray.memory_bytes() + tray.credit;
        let delivery = self.trays.add(&mut tray, route, record, waker)?;
        if is_alone {
            let room =
                self.options.buffer_bytes.saturating_sub(self.used_bytes + record.value.len());
            tray.credit = tray.credit.max(CREDIT_BYTES.min(room / 2));
            tray.routes.insert(topic.name.clone(), route);
        }
        let taken = tray.memory_bytes() + tray.credit - before;
        (self.used_bytes, self.tray_bytes) = (self.used_bytes + taken, self.tray_bytes + taken);
        let is_first = self.open_trays.is_empty();
        if is_first {
            self.opened = topic.used;
        }
        if tray.entries.len() == 1 {
            self.open_trays.push(own);
        }
        let is_full = tray.is_full();
        drop(tray);
        Ok((delivery, (is_full && self.collect()) || is_first))
    }

    /// Moves the trays' records to their lanes, and closes the trays. Returns whether there were any.
    fn collect(&mut self) -> bool {
        if self.open_trays.is_empty() {
            return false;
        }
        let mut trays = Vec::from_iter(self.open_trays.drain(..).map(|own| self.trays.lock(own)));
        // For each record: its order, its tray, its index there, and its place on the sheet.
        let mut records = Vec::with_capacity(trays.iter().map(|tray| tray.entries.len()).sum());
        for (number, tray) in trays.iter().enumerate() {
            let rows = (0..).zip(&tray.entries).zip(records.len()..);
            records.extend(
                rows.map(|((index, entry), at)| (entry.order, number as u32, index as u32, at)),
            );
        }
        records.sort_by_key(|record| record.0);
        let places = vec![(0, 0); records.len()];
        let mut sheet = Sheet { outcomes: Vec::new(), places, relay: self.relay.clone() };
        self.used_bytes -= std::mem::take(&mut self.tray_bytes);
        for (_, number, index, at) in records {
            let tray = &mut *trays[number as usize];
            let entry = &mut tray.entries[index as usize];
            let topic = &mut self.topics[entry.topic];
            let partition = entry.partition.unwrap_or_else(|| topic.choose(&entry.record));
            let lane = topic.lanes.entry(partition).or_default();
            if lane.batches.is_empty() {
                self.ready.push_back((entry.topic, partition));
            }
            let batch = lane.batch_for(&entry.record, self.opened, &mut self.spares);
            self.used_bytes -= batch.memory_bytes();
            sheet.places[at] = batch.add(entry, &tray.bytes, partition, &mut sheet);
            self.used_bytes += batch.memory_bytes();
        }
        let (sheet, mut first) = (Arc::new(sheet), 0);
        for tray in &mut trays {
            tray.slips.iter().for_each(|slip| slip.set((sheet.clone(), first), &mut self.wakers));
            first += tray.entries.len();
            tray.clear();
        }
        true
    }

    /// Ends the linger time of all batches, and returns the outcome of each lane's last one.
    pub fn expedite(&mut self) -> Vec<Arc<Outcome>> {
        self.collect();
        let lanes = self.topics.iter_mut().flat_map(|topic| topic.lanes.values_mut());
        Vec::from_iter(lanes.filter_map(|lane| lane.batches.back_mut()).map(|batch| {
            batch.is_urgent = true;
            batch.outcome.clone()
        }))
    }

    fn lane(&mut self, (topic, partition): (usize, u32)) -> &mut Lane {
        self.topics[topic].lanes.get_mut(&partition).expect("lanes are never removed")
    }

    fn wake(&mut self, link: &mut Link<Request>, wakers: Vec<Waker>) {
        self.relay_due.take_if(|_| !self.relay.is_due());
        link.wakers.extend(self.relay.pass(wakers));
    }

    /// Publishes the lane's first batch if it has ended, and queues the lane if it has more to send.
    fn advance(&mut self, link: &mut Link<Request>, place: (usize, u32)) {
        if let Some(batch) = self.lane(place).pop_ended() {
            self.used_bytes -= batch.memory_bytes();
            self.failure = self.failure.take().or_else(|| batch.first_error());
            let wakers = batch.publish(&mut self.spares);
            self.wake(link, wakers);
            link.wakers.extend(self.queue.values().next().cloned());
        }
        if !self.lane(place).batches.is_empty() {
            self.ready.push_back(place);
        }
    }

    fn take_layout(&mut self, link: &mut Link<Request>, number: usize, answer: Result<Answer>) {
        self.collect(); // That ends the old routes.
        let topic = &mut self.topics[number];
        let layout = answer.and_then(|answer| {
            Reader::whole(&answer.into_payload(), |reader| {
                let partitioner = Partitioner::of_byte(reader.u8()?);
                let count = reader.u32().filter(|&count| count > 0)?;
                Some(Layout { partitioner, count, time: link.now })
            })
        });
        topic.is_asking = false;
        topic.error = layout.as_ref().err().cloned();
        topic.layout_due = Some(link.now + LAYOUT_INTERVAL);
        match layout {
            Ok(layout) => topic.layout = Some(layout),
            Err(error) if !error.kind().is_retriable() => {
                (topic.layout, topic.layout_due) = (None, None);
                (topic.has_keys, topic.is_hash_final) = (false, false);
            }
            Err(_) if link.now < topic.used + self.options.delivery_timeout => {
                topic.error = None;
                topic.layout_due = Some(link.back_off(&mut 2));
                return;
            }
            Err(_) => {}
        }
        topic.lookups += 1;
        link.wakers.extend(topic.waiters.values().cloned());
        // A future that is kept, but no longer polled, must not hold up the others for ever.
        if topic.error.is_some() || topic.waiters.is_empty() {
            topic.stalled_since = None;
        } else if link.now >= *topic.stalled_since.get_or_insert(link.now) + LAYOUT_INTERVAL {
            topic.stalled_since = None;
            topic.waiters.clear();
        }
    }

    fn ask_for_layouts(&mut self, link: &mut Link<Request>) {
        for (number, topic) in self.topics.iter_mut().enumerate() {
            if !topic.layout_due.is_some_and(|due| link.has_reached(due)) || link.is_full() {
                continue;
            }
            topic.layout_due = None;
            if link.now > topic.used + UNUSED && topic.waiters.is_empty() {
                topic.layout = None;
            } else {
                topic.is_asking = true;
                link.query(Request::Layout(number), wire::LAYOUT, |frame| {
                    frame.text(&topic.name);
                });
            }
        }
    }

    /// When one lane is due, all leave, so that they share a write here and a flush in the broker.
    fn is_any_due(&mut self, link: &mut Link<Request>) -> bool {
        let is_pressed = self.is_closed || !self.queue.is_empty();
        self.ready.iter().any(|&(topic, partition)| {
            let lane = &self.topics[topic].lanes[&partition];
            let first = &lane.batches[0];
            if lane.failures > 0 {
                let is_allowed = self.retries_in_flight < REQUESTS_MAX / 2;
                return is_allowed && lane.hold.is_none_or(|hold| link.has_reached(hold));
            }
            let is_urgent = is_pressed || first.is_urgent || lane.batches.len() > 1;
            is_urgent || link.has_reached(first.created + self.options.linger)
        })
    }

    fn send_ready(&mut self, link: &mut Link<Request>) {
        for _ in 0..self.ready.len() {
            if link.is_full() {
                break;
            }
            let place @ (number, partition) = self.ready.pop_front().expect("it was counted");
            let Topic { name, lanes, .. } = &mut self.topics[number];
            let lane = lanes.get_mut(&partition).expect("lanes are never removed");
            let is_retry = lane.failures > 0;
            // Retries may each take seconds, so they leave half of the requests to the other lanes.
            let is_held = lane.hold.is_some_and(|hold| hold > link.now)
                || (is_retry && self.retries_in_flight >= REQUESTS_MAX / 2);
            if is_retry && link.now >= lane.batches[0].created + self.options.delivery_timeout {
                lane.expire();
                self.advance(link, place);
            } else if is_held {
                self.ready.push_back(place);
            } else {
                self.retries_in_flight += usize::from(is_retry);
                lane.submit(
                    link,
                    Request::Write { topic: number, partition, is_retry },
                    name,
                    &self.id,
                );
            }
        }
    }
}

impl Machine for Outbox {
    type Request = Request;

    fn take(&mut self, link: &mut Link<Request>, request: Request, answer: Result<Answer>) {
        let (number, partition) = match request {
            Request::Layout(number) => return self.take_layout(link, number, answer),
            Request::Write { topic, partition, is_retry } => {
                self.retries_in_flight -= usize::from(is_retry);
                (topic, partition)
            }
        };
        let topic = &mut self.topics[number];
        match &answer {
            Ok(_) => {
                self.last_stored = link.now;
                if topic.has_keys && !topic.is_hash_final && !topic.is_asking {
                    (topic.is_hash_final, topic.layout_due) = (true, Some(link.now));
                }
            }
            Err(error) if error.kind() == Unavailable && link.now > self.last_stored + PATIENCE => {
                self.last_stored = link.now;
                link.client.try_next_server();
            }
            Err(_) => {}
        }
        self.lane((number, partition)).take(link, partition, answer);
        self.advance(link, (number, partition));
    }

    fn step(&mut self, link: &mut Link<Request>) -> bool {
        self.ask_for_layouts(link);
        if !self.open_trays.is_empty()
            && (self.is_closed || link.has_reached(self.opened + self.options.linger))
        {
            self.collect();
        }
        while !link.is_full() && self.is_any_due(link) {
            self.collect();
            self.send_ready(link);
        }
        let wakers = std::mem::take(&mut self.wakers);
        self.wake(link, wakers);
        let goes_on = !self.is_stopping || self.used_bytes > 0;
        if self.relay.is_due()
            && (!goes_on || link.has_reached(*self.relay_due.get_or_insert(link.now + RELAY)))
        {
            link.wakers.append(&mut self.relay.take());
        }
        if self.is_closed {
            link.wakers.extend(self.queue.values().next().cloned());
            let waiters = self.topics.iter_mut().map(|topic| std::mem::take(&mut topic.waiters));
            link.wakers.extend(waiters.flat_map(BTreeMap::into_values));
        }
        goes_on
    }

    fn stop(&mut self) -> Duration {
        (self.is_closed, self.is_stopping) = (true, true);
        FOREVER
    }
}
