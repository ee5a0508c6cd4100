// SPDX-License-Identifier: Apache-2.0
//! A proxy in front of the broker, which notes the requests and stages outages.
use crate::*;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

#[derive(Default)]
pub struct State {
    /// The next answer with this opcode is replaced by the end of its connection.
    pub lost_answer: Option<u8>,
    /// Every request is replaced by the end of its connection.
    pub loses_requests: bool,
    /// Only so many more answers pass, and later ones wait.
    pub answers_left: Option<u32>,
    /// Each answer takes so long.
    pub delay: Duration,
    pub last_request: Vec<u8>,
    opcodes: Vec<u8>,
    is_down: bool,
    sockets: Vec<TcpStream>,
}

#[derive(Clone)]
pub struct Proxy {
    pub address: String,
    state: Arc<Mutex<State>>,
}

impl Proxy {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let proxy = Self { address, state: Arc::default() };
        let own = proxy.clone();
        std::thread::spawn(move || listener.incoming().flatten().for_each(|each| own.serve(each)));
        proxy
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn count(&self, opcode: u8) -> usize {
        self.state().opcodes.iter().filter(|&&each| each == opcode).count()
    }

    pub fn set_down(&self, is_down: bool) {
        let mut state = self.state();
        state.is_down = is_down;
        state.sockets.drain(..).for_each(|socket| drop(socket.shutdown(Shutdown::Both)));
    }

    fn serve(&self, client: TcpStream) {
        let mut state = self.state();
        if state.is_down {
            return;
        }
        let broker = TcpStream::connect(address()).unwrap();
        for (from, to, handshake_bytes) in [(&client, &broker, 12), (&broker, &client, 13)] {
            let (own, from, to) =
                (self.clone(), from.try_clone().unwrap(), to.try_clone().unwrap());
            std::thread::spawn(move || {
                let _ = own.copy(&from, &to, handshake_bytes);
                to.shutdown(Shutdown::Both)
            });
        }
        state.sockets.push(client);
    }

    fn copy(&self, mut from: &TcpStream, mut to: &TcpStream, size: usize) -> std::io::Result<()> {
        to.set_nodelay(true)?;
        let mut bytes = vec![0; size];
        from.read_exact(&mut bytes)?;
        loop {
            to.write_all(&bytes)?;
            from.read_exact(&mut bytes[..4])?;
            bytes.resize(4 + u32::from_be_bytes(bytes[..4].try_into().unwrap()) as usize, 0);
            from.read_exact(&mut bytes[4..])?;
            let (mut state, opcode) = (self.state(), bytes[8]);
            if opcode < 0x80 && state.loses_requests {
                return Ok(());
            } else if opcode < 0x80 {
                state.opcodes.push(opcode);
                state.last_request.clone_from(&bytes);
            } else if state.lost_answer.take_if(|lost| *lost == opcode).is_some() {
                return Ok(());
            } else {
                drop(state);
                self.hold_answer();
            }
        }
    }

    fn hold_answer(&self) {
        let delay = self.state().delay;
        std::thread::sleep(delay);
        until(|| match &mut self.state().answers_left {
            Some(left) => left.checked_sub(1).map(|fewer| *left = fewer).is_some(),
            None => true,
        });
    }
}
