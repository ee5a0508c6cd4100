// SPDX-License-Identifier: Apache-2.0
//! The thread behind a producer, a consumer or a worker. Each of them is a [`Machine`]: a state
//! behind a mutex, which the program and the thread both change. The thread owns a pipelined
//! client, hands its answers to the machine, and holds the mutex during no system call.
use super::ErrorKind::{Connect, Revoked};
use super::{Answer, ClientOptions, Error, PipelinedClient, Result, Ticket};
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard, mpsc};
use std::task::Waker;
use std::thread::{self, ThreadId};
use std::time::{Duration, Instant};

/// As many requests as a broker works on for one connection.
pub const REQUESTS_MAX: usize = 32;
/// The longest that dropping a consumer or a worker waits for its last requests.
pub const FAREWELL: Duration = Duration::from_secs(1);

pub trait Machine: Send + 'static {
    /// What the machine needs to know about a request when its answer comes.
    type Request: Send;
    fn take(
        &mut self,
        link: &mut Link<Self::Request>,
        request: Self::Request,
        answer: Result<Answer>,
    );
    /// Submits what is due. Returns false to end the thread.
    fn step(&mut self, link: &mut Link<Self::Request>) -> bool;
    /// The program has dropped its last handle. Returns how long it waits for the thread to end.
    fn stop(&mut self) -> Duration;
}

/// What a machine can do in the thread.
pub struct Link<R> {
    pub client: PipelinedClient,
    /// The time at which this turn began.
    pub now: Instant,
    /// The tasks to wake once the mutex is free.
    pub wakers: Vec<Waker>,
    due: Option<Instant>,
    is_failing: bool,
    requests: HashMap<Ticket, R>,
    answers: Vec<(R, Result<Answer>)>,
}

impl<R> Link<R> {
    pub fn is_full(&self) -> bool {
        self.client.is_full()
    }

    /// Submits a request whose payload `write` appends. `record_count` is that of a produce, or the
    /// limit of a fetch, and the broker may hold the request for `wait`.
    pub fn submit(
        &mut self,
        request: R,
        (opcode, record_count, wait): (u8, usize, Duration),
        write: impl FnOnce(&mut Vec<u8>),
    ) {
        match self.client.submit_with(opcode, record_count, wait, write) {
            Ok(ticket) => drop(self.requests.insert(ticket, request)),
            Err(error) => self.answers.push((request, Err(error))),
        }
    }

    pub fn query(&mut self, request: R, opcode: u8, write: impl FnOnce(&mut Vec<u8>)) {
        self.submit(request, (opcode, 0, Duration::ZERO), write);
    }

    /// Returns whether the time has come. If not, the machine gets another turn then.
    pub fn has_reached(&mut self, time: Instant) -> bool {
        if time > self.now {
            self.due = Some(self.due.map_or(time, |due| due.min(time)));
        }
        time <= self.now
    }

    /// Logs the first error of an outage, which the program does not see otherwise.
    pub fn note_failure(&mut self, error: &Error) {
        if !self.is_failing && error.kind().is_retriable() && error.kind() != Revoked {
            self.is_failing = true;
            log::warn!("a request to Esker has failed, and is retried until it succeeds: {error}");
        }
    }

    pub fn note_success(&mut self) {
        if std::mem::take(&mut self.is_failing) {
            log::info!("requests to Esker succeed again");
        }
    }

    /// Counts a failure, and returns the time of the next attempt.
    pub fn back_off(&self, failures: &mut u32) -> Instant {
        let pause = self.client.options.pause(*failures).min(Duration::from_secs(1));
        *failures = failures.saturating_add(1);
        self.now + pause
    }
}

pub struct Shared<M> {
    machine: Mutex<M>,
    /// The pipelined client may swallow the waker's event, so this flag is what counts.
    is_woken: AtomicBool,
    waker: mio::Waker,
}

impl<M> Shared<M> {
    pub fn lock(&self) -> MutexGuard<'_, M> {
        self.machine.lock().expect("the client's thread has not panicked")
    }

    /// Gives the machine another turn.
    pub fn wake(&self) {
        if !self.is_woken.swap(true, SeqCst) {
            self.waker.wake().expect("an event descriptor takes a write");
        }
    }
}

/// Dropping it stops the machine, and waits for the thread unless it is detached.
pub struct Driver<M: Machine> {
    pub shared: Arc<Shared<M>>,
    thread: ThreadId,
    /// It is disconnected when the thread ends, and `None` once the driver is detached.
    ended: Mutex<Option<mpsc::Receiver<()>>>,
}

/// Connects a client as a machine needs it, with the program's name unless the options have one.
pub fn connect(address: &str, options: ClientOptions) -> Result<PipelinedClient> {
    let program = || {
        let name = std::env::current_exe().ok()?.file_name()?.to_str()?.to_owned();
        Some(name).filter(|name| super::options::is_name(name))
    };
    let name = options.name.clone().or_else(program);
    let options = ClientOptions { name, reconnects: true, in_flight_max: REQUESTS_MAX, ..options };
    PipelinedClient::connect(address, options)
}

impl<M: Machine> Driver<M> {
    pub fn start(client: PipelinedClient, machine: M) -> Result<Self> {
        let failed = |error| Connect.with(format_args!("the client's thread: {error}"));
        let shared = Arc::new(Shared {
            machine: Mutex::new(machine),
            is_woken: AtomicBool::new(false),
            waker: client.waker().map_err(failed)?,
        });
        let own = shared.clone();
        let builder = thread::Builder::new().name("es_broker".into());
        let (running, ended) = mpsc::channel();
        let spawned = builder.spawn(move || {
            let _running = running;
            run(client, &own);
        });
        let thread = spawned.map_err(failed)?.thread().id();
        Ok(Self { shared, thread, ended: Mutex::new(Some(ended)) })
    }

    /// Lets the thread finish its work in the background, so that dropping the driver does not block.
    pub fn detach(&self) {
        self.ended.lock().expect("nothing panics with the receiver").take();
    }
}

impl<M: Machine> Drop for Driver<M> {
    fn drop(&mut self) {
        let patience = self.shared.machine.lock().map(|mut machine| machine.stop()).ok();
        self.shared.wake();
        if let (Some(patience), Ok(Some(ended))) = (patience, self.ended.get_mut())
            && self.thread != thread::current().id()
        {
            let _ = ended.recv_timeout(patience);
        }
    }
}

fn run<M: Machine>(client: PipelinedClient, shared: &Shared<M>) {
    let mut link = Link {
        client,
        now: Instant::now(),
        wakers: Vec::new(),
        due: None,
        is_failing: false,
        requests: HashMap::new(),
        answers: Vec::new(),
    };
    loop {
        shared.is_woken.store(false, SeqCst);
        let mut machine = shared.lock();
        (link.now, link.due) = (Instant::now(), None);
        for (request, answer) in std::mem::take(&mut link.answers) {
            machine.take(&mut link, request, answer);
        }
        let goes_on = machine.step(&mut link);
        drop(machine);
        link.wakers.drain(..).for_each(Waker::wake);
        if !goes_on {
            return;
        }
        loop {
            while let Some((ticket, answer)) = link.client.wait_for(Duration::ZERO) {
                let request = link.requests.remove(&ticket).expect("the ticket is the machine's");
                link.answers.push((request, answer));
            }
            let is_due = link.due.is_some_and(|due| due <= Instant::now());
            if is_due || !link.answers.is_empty() || shared.is_woken.load(SeqCst) {
                break;
            }
            link.client.sleep(link.due);
        }
    }
}
