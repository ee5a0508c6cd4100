// SPDX-License-Identifier: Apache-2.0
//! The pipelined client: requests are encoded here, and the connection is driven.
use super::ErrorKind::{
    Connect, Full, Invalid, Lost, Protocol, Timeout, Tls, TooLarge, Unauthenticated, Unavailable,
};
use super::numbering::Blanks;
use super::probe::{Advice, Probe};
use super::requests::{Draft, Requests};
use super::wire::{self, Put};
use super::{Batch, ClientOptions, Error, Fetch, Record, Result, Written};
use super::{connection::Connection, dialer::Dialer, options::FOREVER};
use mio::{Events, Poll};
use std::fmt;
use std::time::{Duration, Instant};

/// Brokers take about 10 MiB.
const FRAME_BYTES_MAX: usize = 1 << 30;
const WAIT_MAX: Duration = Duration::from_secs(30);

/// Tells which request an answer is for. A client counts them from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Answer {
    /// One for each record, in order; they are durable.
    Produced(Vec<Written>),
    /// Of a consume or a fetch.
    Consumed(Batch),
    Committed,
    /// A ping's echo.
    Payload(Vec<u8>),
}

impl Answer {
    pub(super) fn into_payload(self) -> Vec<u8> {
        let Self::Payload(payload) = self else { unreachable!("a query's answer is its payload") };
        payload
    }
}

/// One connection with many requests in flight.
///
/// Submitting copies the request and never blocks. Bytes move only inside [`wait`](Self::wait) and
/// [`wait_for`](Self::wait_for), so all that was submitted before leaves in one write. Each ticket
/// gets one answer; produces to one topic are written in the order of their submission. Dropping
/// the client abandons what is out.
///
/// A lost connection is made anew, and what is out is sent again until its time is over; but a
/// produce without sequences ends as [`Lost`](super::ErrorKind::Lost).
///
/// ```no_run
/// # use es_broker::binary::*;
/// let mut client = PipelinedClient::connect("127.0.0.1:9001", ClientOptions::default())?;
/// for number in 0..100_000 {
///     if client.is_full() && let Some((_, answer)) = client.wait() {
///         answer?;
///     }
///     client.produce("orders", &[Record::new(&number.to_string())])?;
/// }
/// while let Some((_, answer)) = client.wait() {
///     answer?;
/// }
/// # Ok::<(), Error>(())
/// ```
pub struct PipelinedClient {
    pub(super) options: ClientOptions,
    poll: Poll,
    events: Events,
    dialer: Dialer,
    /// Or why there is none.
    connection: Result<Connection>,
    /// There while the client awaits bytes, and could turn to another server.
    probe: Option<Probe>,
    requests: Requests,
    last_ticket: Ticket,
    pub(super) lost_connections: u64,
}

impl PipelinedClient {
    /// Blocks until a broker has accepted the handshake, so that a wrong address or key shows at
    /// once. `address` is `HOST:PORT`, or several with commas that lead to the same data: a random one
    /// is tried first, and the next when it is gone.
    pub fn connect(address: &str, options: ClientOptions) -> Result<Self> {
        options.check()?;
        let mut dialer = Dialer::new(address, &options)?;
        let mut poll = Poll::new().map_err(|error| Connect.with(error))?;
        let mut events = Events::with_capacity(4);
        let connection = loop {
            match dialer.dial(poll.registry(), &options)? {
                Some(connection) => break Ok(connection),
                None => sleep(&mut poll, &mut events, dialer.due()),
            }
        };
        Ok(Self {
            options,
            poll,
            events,
            dialer,
            connection,
            probe: None,
            requests: Requests::new(),
            last_ticket: Ticket(0),
            lost_connections: 0,
        })
    }

    /// Requests whose answers were not taken yet.
    pub fn in_flight(&self) -> usize {
        self.requests.unanswered() + self.requests.ended.len()
    }

    /// Whether a submit would be refused as [`Full`](super::ErrorKind::Full).
    pub fn is_full(&self) -> bool {
        self.in_flight() >= self.options.in_flight_max
    }

    /// Submits records, at least one, as one request.
    pub fn produce(&mut self, topic: &str, records: &[Record]) -> Result<Ticket> {
        let opcode = records.iter().map(Record::opcode).max().unwrap_or(wire::PRODUCE);
        let draft = self.draft_write(opcode, topic, records)?;
        self.submit(draft)
    }

    /// Submits records that are written only if the partition ends at `expected_offset`. Otherwise
    /// the request ends as [`OffsetMismatch`](super::ErrorKind::OffsetMismatch). The records' own
    /// partitions are ignored.
    pub fn append(
        &mut self,
        topic: &str,
        partition: u32,
        expected_offset: u64,
        records: &[Record],
    ) -> Result<Ticket> {
        if records.iter().any(|record| record.opcode() == wire::WRITE) {
            return Err(Invalid
                .with("a conditional append takes no timestamp, null, delay or idempotency key"));
        }
        let records = Vec::from_iter(records.iter().map(|record| record.partition(partition)));
        let mut draft = self.draft_write(wire::CONDITIONAL_APPEND, topic, &records)?;
        draft.frame.u32(partition).u64(expected_offset);
        self.submit(Draft { condition: Some((partition, expected_offset)), ..draft })
    }

    fn draft_write(&mut self, opcode: u8, topic: &str, records: &[Record]) -> Result<Draft> {
        self.check_records(records)?;
        let mut draft = self.draft(opcode)?;
        let numbering = &mut self.requests.numbering;
        let id =
            self.options.producer_id.as_ref().or(self.options.idempotent.then_some(&numbering.id));
        draft.frame.name("topic", topic)?.nullable(id.map(String::as_bytes));
        draft.is_sent_once = id.is_none();
        draft.record_count = records.len();
        draft.blanks = self.options.idempotent.then(|| Blanks {
            topic: numbering.enter_topic(topic),
            id_end: draft.frame.len(),
            records: Vec::with_capacity(records.len()),
        });
        draft.frame.u32(records.len() as u32);
        for record in records {
            let position = record.write(&mut draft.frame, opcode);
            if let (Some(blanks), Some(partition)) = (&mut draft.blanks, record.partition) {
                blanks.records.push((partition, position));
            }
        }
        Ok(draft)
    }

    fn check_records(&self, records: &[Record]) -> Result<()> {
        for (number, record) in records.iter().enumerate() {
            let problem = if let Some(problem) = record.problem() {
                problem
            } else if self.options.idempotent && record.partition.is_none() {
                "an idempotent record must name its partition; see Topic::partition_of"
            } else if record.sequence.is_some() != self.options.producer_id.is_some() {
                "a sequence and the option producer_id go together"
            } else if record.sequence > Some(i64::MAX as u64) {
                "sequences go from 0 to 2^63 - 1"
            } else {
                continue;
            };
            return Err(Invalid.with(format_args!("record {number}: {problem}")));
        }
        if records.is_empty() { Err(Invalid.with("there are no records")) } else { Ok(()) }
    }

    /// Submits a read of up to `max_records` and about `max_bytes`, without headers.
    pub fn consume(
        &mut self,
        topic: &str,
        partition: u32,
        offset: u64,
        max_records: u32,
        max_bytes: u32,
    ) -> Result<Ticket> {
        let read = Fetch { max_records, max_bytes, ..Fetch::new(topic, partition, offset) };
        let draft = self.draft_read(wire::CONSUME, read)?;
        self.submit(draft)
    }

    /// Submits a read that brings headers and may wait for a record. Meanwhile it is one of the 32
    /// requests that a broker works on for a connection; a lost connection ends the wait.
    pub fn fetch(&mut self, fetch: Fetch) -> Result<Ticket> {
        if fetch.wait > WAIT_MAX {
            return Err(Invalid.with("wait: expected up to 30 s"));
        }
        let mut draft = self.draft_read(wire::FETCH, fetch)?;
        draft.frame.u32(fetch.wait.as_millis() as u32);
        self.submit(draft)
    }

    fn draft_read(&mut self, opcode: u8, read: Fetch) -> Result<Draft> {
        let mut draft = self.draft(opcode)?;
        draft.frame.name("topic", read.topic)?.u32(read.partition);
        draft.frame.u64(read.offset.min(i64::MAX as u64)).u32(read.max_records).u32(read.max_bytes);
        Ok(Draft { record_count: read.max_records as usize, wait: read.wait, ..draft })
    }

    /// Submits that the group reads on at `offset`: a batch's `next_offset`.
    pub fn commit(
        &mut self,
        group: &str,
        topic: &str,
        partition: u32,
        offset: u64,
    ) -> Result<Ticket> {
        let mut draft = self.draft(wire::COMMIT)?;
        draft.frame.name("topic", topic)?.name("group", group)?.u32(partition).u64(offset);
        self.submit(draft)
    }

    /// Submits bytes that the broker sends back.
    pub fn ping(&mut self, payload: &[u8]) -> Result<Ticket> {
        self.submit_payload(wire::PING, payload, Duration::ZERO)
    }

    pub(super) fn submit_payload(
        &mut self,
        opcode: u8,
        payload: &[u8],
        wait: Duration,
    ) -> Result<Ticket> {
        self.submit_with(opcode, 0, wait, |frame| frame.extend_from_slice(payload))
    }

    /// Submits the payload that `write` appends. It is sent again after a lost connection, unless it
    /// is a take with acks, whose second answer would not show that the first attempt applied them.
    pub(super) fn submit_with(
        &mut self,
        opcode: u8,
        record_count: usize,
        wait: Duration,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> Result<Ticket> {
        let mut draft = self.draft(opcode)?;
        write(&mut draft.frame);
        self.submit(Draft {
            record_count,
            wait,
            is_sent_once: opcode == wire::ACK_AND_TAKE,
            ..draft
        })
    }

    /// Something with which another thread can end a [`sleep`](Self::sleep).
    pub(super) fn waker(&self) -> std::io::Result<mio::Waker> {
        mio::Waker::new(self.poll.registry(), mio::Token(1))
    }

    /// Until the client has something to do, or `until`.
    pub(super) fn sleep(&mut self, until: Option<Instant>) {
        let due = self.due().into_iter().chain(until).min();
        sleep(&mut self.poll, &mut self.events, due.unwrap_or_else(|| Instant::now() + WAIT_MAX));
    }

    /// Moves to another server, if there is one, without waiting for the requests that are out.
    pub(super) fn try_next_server(&mut self) {
        if self.connection.is_ok() && self.dialer.others() > 0 {
            self.dialer.is_server_failing = true;
            self.lose_connection(Unavailable.with("the broker was unavailable"));
        }
    }

    /// The next request, with the head of its frame.
    fn draft(&mut self, opcode: u8) -> Result<Draft> {
        if let (Err(why), false) = (&self.connection, self.options.reconnects) {
            return Err(Lost.with(why));
        }
        if self.is_full() {
            return Err(Full.with(format_args!("{} requests are in flight", self.in_flight())));
        }
        let mut frame = self.requests.spare.pop().unwrap_or_default();
        frame.clear();
        frame.u32(0).u32((self.last_ticket.0 + 1) as u32).push(opcode);
        Ok(Draft { frame, ..Draft::default() })
    }

    fn submit(&mut self, mut draft: Draft) -> Result<Ticket> {
        if draft.frame.len() > FRAME_BYTES_MAX {
            return Err(TooLarge.with("the request exceeds the limit of 1 GiB"));
        }
        wire::set_length(&mut draft.frame);
        let deadline = Instant::now() + (self.options.request_timeout.min(FOREVER) + draft.wait);
        self.last_ticket.0 += 1;
        self.requests.push(self.last_ticket, draft, deadline);
        Ok(self.last_ticket)
    }

    /// Blocks for the next answer; `None` when nothing is in flight.
    #[must_use = "the answer tells whether the request went well"]
    pub fn wait(&mut self) -> Option<(Ticket, Result<Answer>)> {
        self.wait_for(Duration::MAX)
    }

    /// The same, but `None` also when the time is over. With `Duration::ZERO` it sends and receives
    /// what it can, and blocks only in the resolver when it connects to a name again.
    #[must_use = "the answer tells whether the request went well"]
    pub fn wait_for(&mut self, timeout: Duration) -> Option<(Ticket, Result<Answer>)> {
        let mut until = None;
        while self.requests.ended.is_empty() && self.requests.unanswered() > 0 {
            let now = Instant::now();
            let (is_first, until) =
                (until.is_none(), *until.get_or_insert(now + timeout.min(2 * FOREVER)));
            if !is_first {
                // Also when no time is left: that takes the readiness off the descriptor.
                let due = self.due().map_or(until, |due| due.min(until));
                sleep(&mut self.poll, &mut self.events, due);
            }
            if let Err(error) = self.step() {
                self.lose_connection(error);
            }
            if !is_first && now >= until {
                break;
            }
        }
        self.requests.ended.pop_front()
    }

    /// For a loop of the program's own, while requests are in flight: call
    /// `wait_for(Duration::ZERO)` until it gives `None`; do so again after a submit, when the
    /// client's descriptor is readable, and at this time at the latest.
    pub fn due(&self) -> Option<Instant> {
        let attempt = self.connection.is_err().then_some(self.dialer.due());
        let probe = self.probe.as_ref().map(|probe| probe.due);
        self.requests
            .due()
            .into_iter()
            .chain(attempt)
            .chain(probe)
            .min()
            .filter(|_| self.in_flight() > 0)
    }

    fn step(&mut self) -> Result<()> {
        if self.connection.is_err()
            && let Some(made) = self.dialer.dial(self.poll.registry(), &self.options)?
        {
            self.connection = Ok(made);
        }
        // Reading comes first: a connection that ended while it was idle is to take no produce.
        self.receive()?;
        self.requests.expire(&self.options, self.connection.as_ref().err())?;
        // A broker that is cut off from its cluster still takes connections.
        if self.dialer.has_better_server() && self.options.reconnects && !self.requests.has_sent() {
            return Err(Unavailable.with("the broker was unavailable"));
        }
        self.connection.as_mut().map_or(Ok(()), |connection| self.requests.transmit(connection))?;
        self.requests.take_early_refusal(false, &self.options);
        self.run_probe()
    }

    fn run_probe(&mut self) -> Result<()> {
        let is_useful =
            self.dialer.others() > 0 && self.options.reconnects && self.requests.has_sent();
        let (Ok(connection), true) = (&mut self.connection, is_useful) else {
            self.probe = None;
            return Ok(());
        };
        let probe = self.probe.get_or_insert_with(Probe::of_connection);
        match probe.run(&self.dialer, self.poll.registry(), &self.options) {
            // The id is as far as possible from those of the requests in flight.
            Advice::Ping if self.requests.is_between_frames() => {
                connection.ping(self.last_ticket.0 as u32 ^ (1 << 31))
            }
            Advice::Leave => Err(Timeout.with("the broker does not respond")),
            _ => Ok(()),
        }
    }

    /// Reads until there is an answer for the program, or nothing more for now.
    fn receive(&mut self) -> Result<()> {
        let Ok(connection) = &mut self.connection else { return Ok(()) };
        while self.requests.ended.is_empty() && connection.read()? > 0 {
            self.probe = None;
            let ping_id = connection.ping_id;
            while let Some(frame) = connection.next_frame()? {
                if frame.is_greeting() {
                    continue;
                }
                if ping_id == Some(frame.id) {
                    connection.ping_id = None;
                    continue;
                }
                let refusal = (frame.opcode == wire::ERROR).then(|| Error::told(frame.payload()));
                match (self.requests.find(frame.id), refusal) {
                    (Some(place), None) => {
                        self.requests.take_answer(place, &frame)?;
                        self.dialer.failures = 0;
                        self.dialer.is_server_failing = false;
                    }
                    (Some(place), Some(error)) => {
                        self.dialer.is_server_failing |= error.kind() == Unavailable;
                        self.requests.take_refusal(place, error, &self.options)
                    }
                    (None, Some(error)) => {
                        connection.last_words = self.requests.keep_early_refusal(frame.id, error)
                    }
                    (None, None) => return Err(Error::odd_answer("no request has its id")),
                }
            }
        }
        Ok(())
    }

    /// Of the connection, or of an attempt at one.
    fn lose_connection(&mut self, error: Error) {
        self.probe = None;
        if self.connection.is_ok() {
            self.lost_connections += 1;
            self.dialer.is_server_failing |= error.kind() == Timeout;
            self.dialer.leave_server();
            self.dialer.back_off(&self.options);
            self.requests.take_early_refusal(true, &self.options);
            self.requests.lose(&error);
        }
        if !self.options.reconnects {
            self.requests.fail_all(&Lost.with(&error));
        } else if matches!(error.kind(), Unauthenticated | Tls | Protocol) {
            self.requests.fail_all(&error);
        }
        self.connection = Err(error);
    }
}

impl fmt::Debug for PipelinedClient {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.debug_struct("PipelinedClient")
            .field("options", &self.options)
            .field("in_flight", &self.in_flight())
            .finish_non_exhaustive()
    }
}

/// Until the socket is ready, or then. A signal ends it early, which does no harm.
fn sleep(poll: &mut Poll, events: &mut Events, until: Instant) {
    let left = until.saturating_duration_since(Instant::now());
    let _ = poll.poll(events, Some(left.min(WAIT_MAX)));
}

/// The same descriptor for the client's whole life; see [`PipelinedClient::due`].
#[cfg(unix)]
impl std::os::fd::AsRawFd for PipelinedClient {
    fn as_raw_fd(&self) -> std::os::fd::RawFd {
        self.poll.as_raw_fd()
    }
}
