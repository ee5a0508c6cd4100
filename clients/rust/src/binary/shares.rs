// SPDX-License-Identifier: Apache-2.0
//! How a consumer reads its partitions. Those that are caught up share a watch, which ends when one
//! of them has records. Each partition with records then gets one fetch, and all these leave
//! together. A partition's next fetch waits until the program has taken its last batch, so a busy
//! partition starves no other. A partition that fails pauses alone.
use super::ErrorKind::NotFound;
use super::driver::Link;
use super::member::Request;
use super::wire::{self, Put, Reader};
use super::{Answer, Batch, Error, Result};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

/// The most batches that are buffered or on their way.
const BATCHES_MAX: usize = 12;
const WATCHES_MAX: usize = 16;
/// How long a watch waits for partitions whose requests are about to end, so that they share it.
const GATHERING: Duration = Duration::from_millis(5);
/// The wait of a watch while watches are scarce.
const SHORT_WAIT: Duration = Duration::from_millis(100);
const FAILURE_PAUSE: Duration = Duration::from_secs(1);
/// An offset beyond every log, which the first fetch replaces with the partition's end.
pub const END: u64 = i64::MAX as u64;

/// A topic's number in the subscription, and a partition.
pub type Place = (u16, u32);

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Phase {
    /// The previous owner may not have released the partition yet.
    #[default]
    Awaited,
    /// The group's commit has been requested.
    Loading,
    Read,
    /// The partition has moved, and is kept until its records are finished and committed.
    Revoked,
}

/// A partition that the member has.
#[derive(Default)]
pub struct Share {
    pub phase: Phase,
    /// Differs after a seek or a loss, which makes earlier answers and records void.
    pub epoch: u64,
    /// The next offset to hand out.
    pub position: u64,
    /// `None` if the position must be committed even if it is lower than the group's.
    pub committed: Option<u64>,
    /// The records of the stream that the program still holds.
    pub unfinished: BTreeSet<u64>,
    /// The first record that was handed out, and that only an explicit commit can pass.
    pub skipped: Option<u64>,
    /// The program was told of the revocation, and has then polled again.
    pub is_told: bool,
    pub is_given_up: bool,
    /// When its topic was not found. A fetch names no topic id, so until a later sync has found the
    /// topic, it could read a new topic of that name from the old position.
    pub missed: Option<Instant>,
    buffered: Option<Batch>,
    high_watermark: u64,
    is_asked: bool,
    /// When its last watch began.
    watched: Option<Instant>,
    hold: Option<Instant>,
}

impl Share {
    pub fn is_news(&self, offset: u64) -> bool {
        offset < END && self.committed.is_none_or(|committed| offset > committed)
    }

    /// The offset before which all records are done.
    pub fn finished(&self) -> u64 {
        self.unfinished
            .first()
            .copied()
            .into_iter()
            .chain(self.skipped)
            .fold(self.position, u64::min)
    }

    pub fn skip(&mut self, offset: u64) {
        self.skipped = Some(self.skipped.map_or(offset, |skipped| skipped.min(offset)));
    }

    pub fn begin(&mut self, commit: u64) {
        self.phase = Phase::Read;
        if self.committed.is_some() {
            (self.position, self.high_watermark, self.committed) = (commit, commit, Some(commit));
        }
    }

    fn next_offset(&self) -> u64 {
        self.buffered.as_ref().map_or(self.position, |batch| batch.next_offset)
    }

    fn is_free(&self, link: &mut Link<Request>) -> bool {
        self.phase == Phase::Read
            && !self.is_asked
            && self.missed.is_none()
            && self.hold.is_none_or(|hold| link.has_reached(hold))
    }
}

pub struct Shares {
    pub all: BTreeMap<Place, Share>,
    /// The shares with a buffered batch, oldest first.
    ready: VecDeque<Place>,
    epochs: u64,
    /// The share that was fetched last.
    turn: Place,
    fetches: usize,
    watches: usize,
    watch_due: Instant,
}

impl Shares {
    pub fn new() -> Self {
        Self {
            all: BTreeMap::new(),
            ready: VecDeque::new(),
            epochs: 0,
            turn: (u16::MAX, u32::MAX),
            fetches: 0,
            watches: 0,
            watch_due: Instant::now(),
        }
    }

    /// Adds the share, or replaces it with one that has no position.
    pub fn reset(&mut self, place: Place) -> &mut Share {
        self.epochs += 1;
        self.unbuffer(place);
        let share = Share { epoch: self.epochs, committed: Some(0), ..Share::default() };
        self.all.insert(place, share);
        self.all.get_mut(&place).expect("it was just inserted")
    }

    pub fn unbuffer(&mut self, place: Place) {
        if self.all.get_mut(&place).and_then(|share| share.buffered.take()).is_some() {
            self.ready.retain(|&other| other != place);
        }
    }

    pub fn find(&mut self, place: Place, epoch: u64) -> Option<&mut Share> {
        self.all.get_mut(&place).filter(|share| share.epoch == epoch)
    }

    pub fn has_records(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Hands out up to `count` buffered records of one share. The flag tells that its buffer is now
    /// empty.
    pub fn hand_out(&mut self, count: usize) -> Option<(Place, &mut Share, Batch, bool)> {
        let place = *self.ready.front()?;
        let share = self.all.get_mut(&place)?;
        let batch = share.buffered.as_mut()?.take_front(count);
        share.position = batch.next_offset;
        let is_drained = share.buffered.take_if(|rest| rest.is_empty()).is_some();
        if is_drained {
            self.ready.pop_front();
        }
        Some((place, share, batch, is_drained))
    }

    pub fn fetch(
        &mut self,
        link: &mut Link<Request>,
        topics: &[String],
        (records, bytes): (u32, u32),
    ) {
        let room = BATCHES_MAX.saturating_sub(self.fetches + self.ready.len());
        let after = (std::ops::Bound::Excluded(self.turn), std::ops::Bound::Unbounded);
        let due = self.all.range(after).chain(self.all.range(..=self.turn)).filter(|(_, share)| {
            share.buffered.is_none()
                && share.position != share.high_watermark
                && share.is_free(link)
        });
        for place in Vec::from_iter(due.map(|(&place, _)| place).take(room)) {
            let share = self.all.get_mut(&place).expect("it was just found");
            (share.is_asked, self.turn) = (true, place);
            self.fetches += 1;
            let request = Request::Fetch(place, share.epoch);
            link.submit(request, (wire::FETCH, records as usize, wire::NO_WAIT), |frame| {
                frame.text(&topics[usize::from(place.0)]).u32(place.1).u64(share.position);
                frame.u32(records).u32(bytes).u32(wire::NULLS);
            });
        }
    }

    /// Returns an error that the program must see.
    pub fn take_batch(
        &mut self,
        link: &Link<Request>,
        place: Place,
        epoch: u64,
        answer: Result<Answer>,
    ) -> Result<()> {
        self.fetches -= 1;
        let Some(share) = self.find(place, epoch).filter(|share| share.phase == Phase::Read) else {
            return Ok(());
        };
        share.is_asked = false;
        let batch = match answer {
            Ok(Answer::Consumed(batch)) => batch,
            Ok(_) => unreachable!("a fetch has a batch"),
            Err(error) => {
                // A watch, which waits for no failing partition, finds out when to try again.
                share.high_watermark = share.position;
                return pause(link, share, &error);
            }
        };
        share.high_watermark = batch.high_watermark;
        if batch.is_empty() {
            share.committed.take_if(|_| batch.next_offset < share.position);
            share.position = batch.next_offset;
        } else {
            share.buffered = Some(batch);
            self.ready.push_back(place);
        }
        Ok(())
    }

    /// Watches the shares that are caught up. All watches end at `until`, so that they can merge.
    pub fn watch(&mut self, link: &mut Link<Request>, encoded_topics: &[u8], until: Instant) {
        let is_idle = |(_, share): &(&Place, &mut Share)| {
            share.next_offset() == share.high_watermark && share.is_free(link)
        };
        let mut idle = Vec::from_iter(self.all.iter_mut().filter(is_idle));
        if idle.is_empty() || (self.fetches + self.watches > 0 && !link.has_reached(self.watch_due))
        {
            return;
        }
        idle.sort_by_key(|(_, share)| share.watched);
        for chunk in idle.chunks_mut(wire::ROWS_MAX).take(WATCHES_MAX - self.watches) {
            let mut wait = until.saturating_duration_since(link.now).max(SHORT_WAIT);
            wait = if self.watches < WATCHES_MAX / 2 { wait } else { SHORT_WAIT };
            self.watches += 1;
            let rows = Vec::from_iter(chunk.iter().map(|(place, share)| (**place, share.epoch)));
            link.submit(Request::Watch(rows), (wire::WATCH, 0, wait), |frame| {
                frame.bytes(encoded_topics).u32(wait.as_millis() as u32).u32(chunk.len() as u32);
                for (place, share) in chunk.iter() {
                    frame.u16(place.0).u32(place.1).u64(share.high_watermark);
                }
            });
            for (_, share) in chunk {
                (share.is_asked, share.watched) = (true, Some(link.now));
            }
        }
    }

    /// Returns an error that the program must see.
    pub fn take_ends(
        &mut self,
        link: &Link<Request>,
        rows: &[(Place, u64)],
        answer: Result<Answer>,
    ) -> Result<()> {
        self.watches -= 1;
        if self.watch_due <= link.now {
            self.watch_due = link.now + GATHERING;
        }
        let ends = answer.and_then(|answer| {
            Reader::whole(&answer.into_payload(), |reader| {
                reader.rows(Reader::u64).filter(|ends| ends.len() == rows.len())
            })
        });
        let mut result = Ok(());
        for (index, &(place, epoch)) in rows.iter().enumerate() {
            let Some(share) = self.find(place, epoch) else { continue };
            share.is_asked = false;
            match &ends {
                Ok(ends) => share.high_watermark = ends[index],
                Err(error) => result = pause(link, share, error),
            }
        }
        result
    }
}

fn pause(link: &Link<Request>, share: &mut Share, error: &Error) -> Result<()> {
    let is_passing = error.kind().is_retriable();
    if error.kind() == NotFound {
        share.missed = Some(link.now);
    } else {
        let hold = if is_passing { link.back_off(&mut 1) } else { link.now + FAILURE_PAUSE };
        share.hold = Some(hold);
    }
    if is_passing { Ok(()) } else { Err(error.clone()) }
}
