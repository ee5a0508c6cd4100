// SPDX-License-Identifier: Apache-2.0
//! Finds out that a server has gone silent, long before a request's deadline. While the client
//! awaits bytes and gets none, it takes these steps, and any byte from the server ends them:
//!
//! 1. After 1 s it sends a ping, which a broker answers during a long poll.
//! 2. After 2 s it opens a second connection, because the ping may be queued behind large requests.
//! 3. After 4 s it connects to another server. If that one responds first, the client's own network
//!    is not the cause, and the server counts as silent.
use super::{ClientOptions, dialer::Dialer};
use mio::Registry;
use std::time::{Duration, Instant};

const STEP: Duration = Duration::from_secs(1);
const GREETING: Duration = Duration::from_secs(2);

pub enum Advice {
    Wait,
    Ping,
    Leave,
}

pub struct Probe {
    /// When the next step is taken.
    pub due: Instant,
    steps: usize,
    own: Option<Dialer>,
    other: Option<Dialer>,
}

impl Probe {
    pub fn of_connection() -> Self {
        Self { due: Instant::now() + STEP, steps: 0, own: None, other: None }
    }

    /// An unanswered handshake takes the place of the first two steps.
    pub fn of_handshake() -> Self {
        Self { due: Instant::now() + 2 * STEP + GREETING, steps: 2, own: None, other: None }
    }

    /// Goes on without blocking. The dialer must have several servers.
    pub fn run(&mut self, dialer: &Dialer, registry: &Registry, options: &ClientOptions) -> Advice {
        let now = Instant::now();
        if now >= self.due {
            self.steps += 1;
            self.due = now + if self.steps == 1 { STEP } else { GREETING };
            match self.steps {
                1 => return Advice::Ping,
                2 => self.own = Some(dialer.for_server(0)),
                later => self.other = Some(dialer.for_server(1 + (later - 3) % dialer.others())),
            }
        }
        if let Some(own) = &mut self.own {
            match own.dial(registry, options) {
                Ok(None) => {}
                Err(_) if !own.was_turned_away => self.own = None,
                _ => *self = Self::of_connection(),
            }
        }
        match self.other.as_mut().map(|other| other.dial(registry, options)) {
            Some(Ok(Some(_))) => return Advice::Leave,
            Some(Err(_)) => self.other = None,
            _ => {}
        }
        Advice::Wait
    }
}
