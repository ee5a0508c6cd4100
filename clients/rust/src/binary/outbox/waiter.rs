// SPDX-License-Identifier: Apache-2.0
//! How a record enters the outbox when its thread's tray cannot take it. Tasks that have to wait
//! are served in the order of their arrival.
use super::Outbox;
use crate::binary::{Delivery, ErrorKind::Closed, Record, Result, driver::Shared};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

/// A topic may change its hash until its first key, so that key needs a layout as fresh as this.
const FRESH: Duration = Duration::from_millis(100);

/// A task that adds a record. It may have to wait for the topic's layout, and then for room.
pub struct Waiter<'a> {
    shared: &'a Shared<Outbox>,
    lookups: Option<u64>,
    /// Its topic, and its place among that topic's waiters.
    topic_place: Option<(usize, u64)>,
    /// Its place in the queue for room.
    place: Option<u64>,
}

impl<'a> Waiter<'a> {
    pub fn new(shared: &'a Shared<Outbox>) -> Self {
        Self { shared, lookups: None, topic_place: None, place: None }
    }

    /// See `Trays::add` for `waker`.
    pub fn poll_add(
        &mut self,
        context: &Context,
        name: &str,
        record: &Record,
        waker: Option<&Waker>,
    ) -> Poll<Result<Delivery>> {
        let had_place = self.place.is_some();
        let added = self.try_add(context, name, record, waker);
        if added.is_ready() {
            self.leave_queue();
        }
        if added.is_ready() || (self.place.is_some() && !had_place) {
            self.leave_topic();
        }
        added
    }

    fn leave_topic(&mut self) {
        let Some((number, place)) = self.topic_place.take() else { return };
        let mut outbox = self.shared.lock();
        let topic = &mut outbox.topics[number];
        topic.waiters.remove(&place);
        topic.stalled_since = None;
        let next = topic.waiters.values().next().cloned();
        drop(outbox);
        next.into_iter().for_each(Waker::wake);
    }

    fn leave_queue(&mut self) {
        let Some(place) = self.place.take() else { return };
        let mut outbox = self.shared.lock();
        outbox.queue.remove(&place);
        let next = outbox.queue.values().next().cloned();
        drop(outbox);
        next.into_iter().for_each(Waker::wake);
    }

    fn try_add(
        &mut self,
        context: &Context,
        name: &str,
        record: &Record,
        waker: Option<&Waker>,
    ) -> Poll<Result<Delivery>> {
        let mut guard = self.shared.lock();
        let outbox = &mut *guard;
        if outbox.is_closed {
            return Poll::Ready(Err(Closed.with("the producer is closed")));
        }
        let number = outbox.enter_topic(name)?;
        let topic = &mut outbox.topics[number];
        let was_answered = self.lookups.is_some_and(|lookups| lookups != topic.lookups);
        if let (true, Some(error)) = (was_answered, &topic.error) {
            return Poll::Ready(Err(error.clone()));
        }
        let needs_fresh = record.key.is_some() && !topic.has_keys && !was_answered;
        let layout = topic.layout.filter(|layout| !needs_fresh || layout.time.elapsed() < FRESH);
        let is_behind = self.place.is_none()
            && topic
                .waiters
                .keys()
                .next()
                .is_some_and(|&first| self.topic_place.is_none_or(|(_, place)| first < place));
        let Some(layout) = layout.filter(|_| !is_behind) else {
            outbox.arrivals += 1;
            let (_, place) = *self.topic_place.get_or_insert((number, outbox.arrivals));
            topic.waiters.insert(place, context.waker().clone());
            if layout.is_none() {
                self.lookups = Some(topic.lookups);
                topic.used = Instant::now();
                topic.layout_due = (!topic.is_asking).then_some(topic.used);
                self.shared.wake();
            }
            if outbox.collect() {
                // No later record may overtake this one through a tray.
                self.shared.wake();
            }
            return Poll::Pending;
        };
        let is_first = outbox.queue.keys().next().is_none_or(|&first| Some(first) == self.place);
        let has_room = |outbox: &Outbox| {
            outbox.used_bytes == 0
                || outbox.used_bytes + record.value.len() <= outbox.options.buffer_bytes
        };
        // A collection frees the trays' credit, and no later record can then overtake this one.
        if !has_room(outbox) && outbox.collect() {
            self.shared.wake();
        }
        if !is_first || !has_room(outbox) {
            outbox.arrivals += 1;
            outbox
                .queue
                .insert(*self.place.get_or_insert(outbox.arrivals), context.waker().clone());
            if is_first || outbox.queue.len() == 1 {
                self.shared.wake();
            }
            return Poll::Pending;
        }
        let is_alone = outbox.queue.is_empty() && outbox.topics[number].waiters.is_empty();
        let (delivery, is_news) = outbox.add(number, layout, record, waker, is_alone)?;
        drop(guard);
        if is_news {
            self.shared.wake();
        }
        Poll::Ready(Ok(delivery))
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.leave_queue();
        self.leave_topic();
    }
}
