//! Runs a program to its end with bounded output, and leaves none of its children behind.

use std::{
    io,
    process::{Output, Stdio},
};

use folklore_os::process::{ProcessTree, own_group};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    process::Command,
};

const MAX_OUTPUT_BYTES: u64 = 8 * 1024 * 1024;

/// Fails with [`io::ErrorKind::FileTooLarge`] if either output exceeds [`MAX_OUTPUT_BYTES`].
pub(super) async fn run(mut command: Command, input: &[u8]) -> io::Result<Output> {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    own_group(command.as_std_mut());
    let mut child = command.spawn()?;
    // Clients start through launchers, so killing one process is not enough.
    let group = child.id().and_then(|pid| ProcessTree::adopt(pid).ok());
    let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let write = async move {
        if let Some(mut stdin) = stdin {
            // A program that exits without reading explains itself in its output.
            let _ = stdin.write_all(input).await;
        }
        Ok(())
    };
    let wait = async move {
        let status = child.wait().await;
        // A surviving child would hold the pipes open.
        drop(group);
        status
    };
    let ((), status, stdout, stderr) = tokio::try_join!(write, wait, read(stdout), read(stderr))?;
    Ok(Output { status, stdout, stderr })
}

async fn read(pipe: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        pipe.take(MAX_OUTPUT_BYTES + 1).read_to_end(&mut bytes).await?;
    }
    if bytes.len() as u64 > MAX_OUTPUT_BYTES { Err(io::ErrorKind::FileTooLarge.into()) } else { Ok(bytes) }
}
