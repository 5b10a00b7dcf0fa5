//! Refuses new connections while this process uses too much memory.
//!
//! libp2p's own limit counts mapped files, which the kernel can evict, and takes a hidden `/proc/meminfo` for a machine
//! without memory.

use std::{
    convert::Infallible,
    task::{Context, Poll},
    time::{Duration, Instant},
};

use libp2p::{
    Multiaddr, PeerId,
    core::{Endpoint, transport::PortUse},
    swarm::{
        ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent, THandlerOutEvent,
        ToSwarm, dummy,
    },
};

/// A flood of connections costs one measurement in this time.
const MEASURE_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, thiserror::Error)]
#[error("the memory limit for new connections is exceeded")]
pub(super) struct MemoryLimitExceeded;

pub(super) struct MemoryLimit {
    max_bytes: u64,
    measured: Option<(Instant, u64)>,
}

impl MemoryLimit {
    /// The default is three quarters of the machine's memory. What cannot be measured limits nothing.
    pub fn new(max_bytes: Option<usize>) -> Self {
        let default = || system::total_bytes().filter(|total| *total > 0).map_or(u64::MAX, |total| total / 4 * 3);
        Self { max_bytes: max_bytes.map_or_else(default, |bytes| bytes as u64), measured: None }
    }

    fn check(&mut self) -> Result<(), ConnectionDenied> {
        self.measured.take_if(|(at, _)| at.elapsed() > MEASURE_INTERVAL);
        let (_, used) = self.measured.get_or_insert_with(|| (Instant::now(), system::used_bytes().unwrap_or(0)));
        if *used > self.max_bytes { Err(ConnectionDenied::new(MemoryLimitExceeded)) } else { Ok(()) }
    }
}

#[cfg(target_os = "linux")]
mod system {
    /// Uses the system call, which also works under systemd's `ProcSubset=pid`.
    pub fn total_bytes() -> Option<u64> {
        nix::sys::sysinfo::sysinfo().ok().map(|info| info.ram_total())
    }

    /// Resident memory that no file backs: the heap and the stacks.
    pub fn used_bytes() -> Option<u64> {
        let status = std::fs::read_to_string("/proc/self/status").ok()?;
        let field = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
        field.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
    }
}

#[cfg(not(target_os = "linux"))]
mod system {
    use sysinfo::{ProcessRefreshKind, ProcessesToUpdate, System};

    pub fn total_bytes() -> Option<u64> {
        let mut system = System::new().ok()?;
        system.refresh_memory();
        Some(system.total_memory())
    }

    /// All resident memory.
    pub fn used_bytes() -> Option<u64> {
        let (mut system, pid) = (System::new().ok()?, sysinfo::get_current_pid().ok()?);
        let fields = ProcessRefreshKind::nothing().with_memory();
        system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), false, fields);
        Some(system.process(pid)?.memory())
    }
}

impl NetworkBehaviour for MemoryLimit {
    type ConnectionHandler = dummy::ConnectionHandler;
    type ToSwarm = Infallible;

    fn handle_pending_inbound_connection(
        &mut self,
        _: ConnectionId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        self.check()
    }

    fn handle_pending_outbound_connection(
        &mut self,
        _: ConnectionId,
        _: Option<PeerId>,
        _: &[Multiaddr],
        _: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        self.check().map(|()| Vec::new())
    }

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(dummy::ConnectionHandler)
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(dummy::ConnectionHandler)
    }

    fn on_swarm_event(&mut self, _: FromSwarm) {}

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, event: THandlerOutEvent<Self>) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Infallible, THandlerInEvent<Self>>> {
        Poll::Pending
    }
}
