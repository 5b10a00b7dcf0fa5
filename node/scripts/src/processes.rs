//! Starts the processes of scripts. None is used twice, so a script that corrupts its process harms no other.

use std::{io, process::Command};

use folklore_api::{ApiError, ApiResult};
use folklore_script_engine::Engine;
use parking_lot::Mutex;

/// The only argument of the program as a script's process.
pub const ENGINE_ARGUMENT: &str = "script-engine";

/// Once a script has run, one process is kept ready for the next.
#[derive(Default)]
pub struct Processes {
    spare: Mutex<Option<Engine>>,
}

impl Processes {
    pub fn take(&self) -> ApiResult<Engine> {
        let failed = |error| ApiError::failed(format!("cannot start a process for the script: {error}"));
        let next = spawn().map_err(failed)?;
        let spare = self.spare.lock().replace(next);
        spare.filter(Engine::is_alive).map_or_else(|| spawn().map_err(failed), Ok)
    }
}

fn spawn() -> io::Result<Engine> {
    Engine::spawn(own_program()?.arg(ENGINE_ARGUMENT))
}

/// This very program, even if an upgrade has replaced or removed its file.
#[cfg(target_os = "linux")]
fn own_program() -> io::Result<Command> {
    use std::os::unix::process::CommandExt;

    let mut command = Command::new("/proc/self/exe");
    command.arg0(std::env::current_exe()?);
    Ok(command)
}

#[cfg(not(target_os = "linux"))]
fn own_program() -> io::Result<Command> {
    Ok(Command::new(std::env::current_exe()?))
}
