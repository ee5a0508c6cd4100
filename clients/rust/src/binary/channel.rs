// SPDX-License-Identifier: Apache-2.0
//! A non-blocking TCP connection, with TLS where it is asked for. It knows nothing of ES01.
//!
//! Readiness is edge-triggered: its user sleeps only after a read, and a write if there is anything
//! to write, have returned 0.
use super::ErrorKind::{Lost, Tls};
use super::{Error, Result};
use mio::net::TcpStream;
use rustls::ClientConnection;
use std::io::ErrorKind::{BrokenPipe, ConnectionReset, Interrupted, NotConnected, WouldBlock};
use std::io::{self, IoSlice, Read, Write};

pub struct Channel {
    socket: TcpStream,
    tls: Option<ClientConnection>,
    is_connected: bool,
}

fn closed() -> Error {
    Lost.with("the broker closed the connection")
}

fn received(mut read: impl FnMut() -> io::Result<usize>) -> Result<usize> {
    loop {
        return match read() {
            Ok(0) => Err(closed()),
            Err(error) if error.kind() == Interrupted => continue,
            Err(error) if error.kind() == WouldBlock => Ok(0),
            other => other.map_err(|error| Lost.with(error)),
        };
    }
}

/// An ended connection is left for a read to find: the broker's last words may still be there.
fn sent(mut write: impl FnMut() -> io::Result<usize>) -> Result<usize> {
    loop {
        return match write() {
            Err(error) if error.kind() == Interrupted => continue,
            Err(error) if matches!(error.kind(), WouldBlock | BrokenPipe | ConnectionReset) => {
                Ok(0)
            }
            other => other.map_err(|error| Lost.with(error)),
        };
    }
}

impl Channel {
    /// Of a socket that has begun to connect.
    pub fn new(socket: TcpStream, tls: Option<ClientConnection>) -> Self {
        Self { socket, tls, is_connected: false }
    }

    pub fn is_connected(&self) -> bool {
        self.is_connected
    }

    /// Finds out whether TCP's handshake has ended.
    pub fn connect(&mut self) -> io::Result<()> {
        if let Some(error) = self.socket.take_error()? {
            return Err(error);
        }
        match self.socket.peer_addr() {
            Err(error) if error.kind() == NotConnected => Ok(()),
            other => {
                self.is_connected = other.is_ok();
                other.and_then(|_| self.socket.set_nodelay(true))
            }
        }
    }

    /// Bytes read; 0: none for now.
    pub fn read(&mut self, room: &mut [u8]) -> Result<usize> {
        let Some(tls) = &mut self.tls else {
            return received(|| self.socket.read(room));
        };
        loop {
            let size = received(|| tls.reader().read(room))?;
            if size > 0 || received(|| tls.read_tls(&mut self.socket))? == 0 {
                return Ok(size);
            }
            tls.process_new_packets().map_err(|error| Tls.with(error))?;
        }
    }

    /// Bytes taken from the parts' front; 0: no room for now.
    pub fn write(&mut self, parts: &[IoSlice]) -> Result<usize> {
        let Some(tls) = &mut self.tls else {
            return sent(|| self.socket.write_vectored(parts));
        };
        if tls.wants_write() {
            return Ok(0); // the last flush found no room
        }
        let size = sent(|| tls.writer().write_vectored(parts))?;
        self.flush().map(|()| size)
    }

    /// Sends on what TLS has sealed. To be called after reads, and before writes.
    pub fn flush(&mut self) -> Result<()> {
        if let Some(tls) = &mut self.tls {
            while tls.wants_write() && sent(|| tls.write_tls(&mut self.socket))? > 0 {}
        }
        Ok(())
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        if let Some(tls) = &mut self.tls {
            tls.send_close_notify();
            let _ = self.flush();
        }
    }
}
