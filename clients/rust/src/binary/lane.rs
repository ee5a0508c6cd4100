// SPDX-License-Identifier: Apache-2.0
//! A lane is a producer's queue of batches for one partition. It has one request in flight, so a
//! failing partition holds up no other, and a retry cannot reorder records.
//!
//! A request that may have been written is repeated unchanged. If its outcome stays unknown, the
//! lane's sequence is in doubt, so the lane goes on under the next producer id (its *epoch*). A
//! request that the broker refuses for its contents is halved, until the bad record fails alone.
use super::ErrorKind::{Broker, Invalid, SequenceGap, SequenceTooLow, Timeout, TooLarge};
use super::delivery::{Outcome, Sheet};
use super::driver::{Link, REQUESTS_MAX};
use super::tray::Entry;
use super::wire::{self, Put};
use super::{Answer, Error, Record, Result, Written};
use std::collections::VecDeque;
use std::task::Waker;
use std::{ops::Range, sync::Arc, time::Instant};

const BATCH_BYTES_MAX: usize = 1 << 20;
const BATCH_RECORDS_MAX: usize = 4096;
const SPARE_BYTES_MAX: usize = 128 << 10;
/// What a record takes besides its bytes: its positions, its waker and its result.
pub const RECORD_OVERHEAD_BYTES: usize = 96;

/// A record in a tray's bytes, written for the lowest opcode that can carry it.
pub struct Encoded {
    range: Range<usize>,
    /// The position of its sequence, which follows its partition.
    sequence_at: usize,
    opcode: u8,
    pub has_idempotency_key: bool,
}

impl Encoded {
    #[inline]
    pub fn new(record: &Record, bytes: &mut Vec<u8>) -> Self {
        let (start, opcode) = (bytes.len(), record.opcode());
        let sequence_at = record.write(bytes, opcode);
        let has_idempotency_key = record.idempotency_key.is_some();
        Self { range: start..bytes.len(), sequence_at, opcode, has_idempotency_key }
    }
}

/// The buffers of ended batches. The allocator would return them to the system each time.
pub type Spares = Vec<Vec<u8>>;

pub struct Batch {
    opcode: u8,
    /// The records have idempotency keys, which replace the producer id.
    has_keys: bool,
    bytes: Vec<u8>,
    /// For each record: the positions of its start and of its sequence.
    records: Vec<(usize, usize)>,
    /// Of the records that have ended, which are the first ones.
    results: Vec<std::result::Result<Written, Arc<Error>>>,
    /// The tasks that have awaited their record since they added it.
    wakers: Vec<Waker>,
    is_sealed: bool,
    pub outcome: Arc<Outcome>,
    /// The outcome's index on the last sheet that has it.
    number: usize,
    pub created: Instant,
    pub is_urgent: bool,
}

impl Batch {
    pub fn memory_bytes(&self) -> usize {
        self.bytes.len() + self.records.len() * RECORD_OVERHEAD_BYTES
    }

    pub fn first_error(&self) -> Option<Error> {
        self.results.iter().find_map(|result| result.as_ref().err()).map(|error| (**error).clone())
    }

    /// Publishes the results, and returns the tasks that await them.
    pub fn publish(mut self, spares: &mut Spares) -> Vec<Waker> {
        if self.bytes.capacity() <= SPARE_BYTES_MAX && spares.len() < REQUESTS_MAX {
            self.bytes.clear();
            spares.push(self.bytes);
        }
        self.outcome.set(self.results, &mut self.wakers);
        self.wakers
    }

    /// Copies a record from a tray's bytes, and returns its place for the sheet.
    pub fn add(
        &mut self,
        entry: &mut Entry,
        tray: &[u8],
        partition: u32,
        sheet: &mut Sheet,
    ) -> (u32, u32) {
        let Encoded { range, sequence_at, opcode, .. } = &entry.record;
        let start = self.bytes.len();
        let at = start + sequence_at - range.start;
        self.bytes.bytes(&tray[range.clone()])[at - 4..at]
            .copy_from_slice(&partition.to_be_bytes());
        Record::default().write_rest(&mut self.bytes, *opcode, self.opcode);
        self.records.push((start, at));
        self.wakers.extend(entry.waker.take());
        if !sheet.outcomes.get(self.number).is_some_and(|own| Arc::ptr_eq(own, &self.outcome)) {
            self.number = sheet.outcomes.len();
            sheet.outcomes.push(self.outcome.clone());
        }
        (self.number as u32, self.records.len() as u32 - 1)
    }
}

#[derive(Default)]
pub struct Lane {
    pub batches: VecDeque<Batch>,
    /// Since the last answer that settled records, and the time of the next attempt.
    pub failures: u32,
    pub hold: Option<Instant>,
    last_error: Option<Error>,
    epoch: u32,
    sequence: u64,
    /// The number of records in the current request; 0 before one is formed.
    count: usize,
    /// The most records for the next request, while a bad record is sought.
    count_max: Option<usize>,
    is_uncertain: bool,
    /// The records that the next batch has room for at first.
    last_count: usize,
}

impl Lane {
    pub fn is_open_for(&self, record: &Encoded) -> bool {
        self.batches.back().is_some_and(|batch| {
            !batch.is_sealed
                && batch.opcode >= record.opcode
                && batch.has_keys == record.has_idempotency_key
                && batch.records.len() < BATCH_RECORDS_MAX
                && batch.bytes.len() + record.range.len() < BATCH_BYTES_MAX
        })
    }

    /// Returns the batch that takes the record. `created` is the time of a new one.
    pub fn batch_for(
        &mut self,
        record: &Encoded,
        created: Instant,
        spares: &mut Spares,
    ) -> &mut Batch {
        if !self.is_open_for(record) {
            // A mix of forms would otherwise start a batch for each richer record.
            let open = self.batches.back().filter(|batch| !batch.is_sealed);
            self.batches.push_back(Batch {
                opcode: open.map_or(0, |batch| batch.opcode).max(record.opcode),
                has_keys: record.has_idempotency_key,
                bytes: spares.pop().unwrap_or_default(),
                records: Vec::with_capacity(self.last_count),
                results: Vec::new(),
                wakers: Vec::with_capacity(self.last_count),
                is_sealed: false,
                outcome: Outcome::new(),
                number: 0,
                created,
                is_urgent: false,
            });
        }
        self.batches.back_mut().expect("there is an open batch")
    }

    /// Submits the next records of the first batch.
    pub fn submit<R>(&mut self, link: &mut Link<R>, request: R, topic: &str, producer_id: &str) {
        let batch = &mut self.batches[0];
        let first = batch.results.len();
        batch.is_sealed = true;
        self.last_count = batch.records.len().min(512);
        if self.count == 0 {
            self.count = (batch.records.len() - first).min(self.count_max.unwrap_or(usize::MAX));
        }
        let records = &batch.records[first..first + self.count];
        for (sequence, &(_, at)) in (self.sequence..).zip(records).filter(|_| !batch.has_keys) {
            batch.bytes[at..at + 8].copy_from_slice(&sequence.to_be_bytes());
        }
        let end = batch.records.get(first + self.count).map_or(batch.bytes.len(), |next| next.0);
        let id = (!batch.has_keys).then(|| format!("{producer_id}-{}", self.epoch));
        link.submit(request, (batch.opcode, self.count, wire::NO_WAIT), |frame| {
            frame.text(topic).nullable(id.as_ref().map(String::as_bytes)).u32(self.count as u32);
            frame.bytes(&batch.bytes[records[0].0..end]);
        });
    }

    /// Ends the current request, with a result for each of its records.
    fn settle(&mut self, results: impl Iterator<Item = std::result::Result<Written, Arc<Error>>>) {
        self.batches[0].results.extend(results);
        (self.count, self.failures, self.is_uncertain, self.last_error) = (0, 0, false, None);
    }

    fn acknowledge(&mut self, written: Vec<Written>) {
        self.sequence += if self.batches[0].has_keys { 0 } else { self.count as u64 };
        self.count_max =
            self.count_max.map(|most| 2 * most).filter(|&most| most < BATCH_RECORDS_MAX);
        self.settle(written.into_iter().map(Ok));
    }

    fn fail(&mut self, mut error: Error) {
        if self.is_uncertain {
            error = error.in_doubt();
            (self.epoch, self.sequence) = (self.epoch + 1, 0);
        }
        self.settle(std::iter::repeat_n(Err(error.into()), self.count));
    }

    /// Fails the first batch, which is not in flight, because its time is over.
    pub fn expire(&mut self) {
        let cause = self.last_error.clone();
        let text = cause
            .as_ref()
            .map_or("the partition's earlier records held it up".into(), Error::to_string);
        let kind = cause.map(|cause| cause.kind()).filter(|kind| kind.is_retriable());
        let error = kind.unwrap_or(Timeout).with(format_args!("delivery_timeout is over: {text}"));
        let (failures, last_error) = (self.failures, self.last_error.clone());
        self.fail(error.clone());
        (self.failures, self.last_error) = (failures, last_error);
        let batch = &mut self.batches[0];
        batch.results.resize(batch.records.len(), Err(error.into()));
    }

    pub fn take<R>(&mut self, link: &Link<R>, partition: u32, answer: Result<Answer>) {
        let error = match answer {
            Ok(Answer::Produced(written)) => return self.acknowledge(written),
            Ok(_) => unreachable!("a produce has results"),
            Err(error) => error,
        };
        self.is_uncertain |= error.is_maybe_written();
        match error.kind() {
            SequenceTooLow if self.is_uncertain && error.is_too_old() => {
                self.acknowledge(vec![Written::unknown(partition); self.count]);
            }
            // The partition has lost records in a recovery, or was replaced. Nothing was written.
            SequenceGap | SequenceTooLow
                if !self.last_error.as_ref().is_some_and(|last| last.kind() == error.kind()) =>
            {
                (self.epoch, self.sequence, self.is_uncertain) = (self.epoch + 1, 0, false);
                self.last_error = Some(error);
            }
            kind if kind.is_retriable() => {
                self.hold = Some(link.back_off(&mut self.failures));
                self.last_error = Some(error);
            }
            Invalid | TooLarge | Broker if !self.is_uncertain && self.count > 1 => {
                (self.count_max, self.count) = (Some(self.count / 2), 0);
            }
            _ => self.fail(error),
        }
    }

    /// Removes the first batch if all its records have ended.
    pub fn pop_ended(&mut self) -> Option<Batch> {
        let first = self.batches.front()?;
        (first.results.len() == first.records.len()).then(|| self.batches.pop_front())?
    }
}
