//! Decides whether an answer is right: by its value, or with the user's command.

use std::{fs, io, path::Path, process::Stdio, time::Duration};

use folklore_api::{ApiError, ApiResult};
use folklore_formats::table::is_comparable_answer;
use folklore_os::process::{self, ProcessTree};
use serde_json::json;
use tokio::{
    io::AsyncWriteExt,
    process::{Child, Command},
    time::timeout,
};

use super::{
    cases::{Split, TestCase},
    folder::digest,
    system_prompt::are_labels,
};

/// A grader may ask a model.
const TIMEOUT: Duration = Duration::from_secs(600);
/// One test case in this many may have prose for its answer, since a long label looks like that too.
const PROSE_DIVISOR: usize = 10;
/// A larger file that the command names is no script, and is not hashed.
const MAX_SCRIPT_BYTES: u64 = 1024 * 1024;
const MAX_ERROR_CHARS: usize = 300;

pub(super) enum Grader {
    ByValue,
    Command(GraderCommand),
}

pub(super) struct GraderCommand {
    line: String,
    /// The hash of the line and of the files that it names, so that an edited script grades again.
    id: String,
}

impl Grader {
    /// Refuses answers in prose unless there is a command, because nearly all would count as wrong.
    pub fn new(command: Option<&str>, split: &Split) -> ApiResult<Self> {
        if let Some(line) = command {
            let mut parts = vec![line.as_bytes().to_vec()];
            parts.extend(shlex::Shlex::new(line).filter_map(|word| script(Path::new(&word))));
            return Ok(Self::Command(GraderCommand { line: line.to_owned(), id: digest(&parts) }));
        }
        let prose: Vec<_> = split.test.iter().filter(|case| !is_comparable_answer(&case.expected)).collect();
        if prose.len() <= split.test.len() / PROSE_DIVISOR || are_labels(&split.training_answers()) {
            return Ok(Self::ByValue);
        }
        Err(ApiError::bad_request(format!(
            "the right answers are prose, as in {}, and only labels, numbers and JSON can be compared: add --model \
             NAME with --grader COMMAND, or name another column with --expected",
            prose[0].place
        )))
    }
}

fn script(path: &Path) -> Option<Vec<u8>> {
    let is_script = fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() <= MAX_SCRIPT_BYTES);
    if is_script { fs::read(path).ok() } else { None }
}

impl GraderCommand {
    /// The journal's key for the grade of an answer.
    pub fn key(&self, case: &TestCase, answer: &str) -> String {
        digest(&["grade", &self.id, &case.task, &case.expected, answer])
    }

    /// Whether the answer passes. An error is a failed grading, which says nothing about the answer.
    pub async fn judge(&self, case: &TestCase, answer: &str) -> Result<bool, String> {
        let input = json!({ "task": case.task, "answer": answer, "expected": case.expected });
        let output = match timeout(TIMEOUT, self.run(format!("{input}\n"))).await {
            Ok(Ok(output)) => output,
            Ok(Err(error)) => return Err(format!("cannot run the grader: {error}")),
            Err(_) => return Err(format!("the grader took longer than {} s", TIMEOUT.as_secs())),
        };
        match output.status.code() {
            Some(0) => Ok(true),
            Some(1) => Ok(false),
            _ => {
                let stderr = String::from_utf8_lossy(&output.stderr);
                let last_line = stderr.trim().lines().next_back().unwrap_or("it gave no reason");
                let reason: String = last_line.chars().take(MAX_ERROR_CHARS).collect();
                Err(format!("the grader ended with {} ({reason})", output.status))
            }
        }
    }

    /// Dropping the future kills the command and all that it has started.
    async fn run(&self, input: String) -> io::Result<std::process::Output> {
        let shell = process::posix_shell().ok_or_else(|| io::Error::other("it needs a POSIX shell"))?;
        let mut command = std::process::Command::new(&shell);
        process::own_group(&mut command).arg("-c").arg(&self.line);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = Command::from(command).kill_on_drop(true).spawn()?;
        let _tree = child.id().map(ProcessTree::adopt).transpose()?;
        // Windows ends the tree with this process.
        let _watchdog = child.id().filter(|_| cfg!(unix)).map(|group| watchdog(&shell, group)).transpose()?;
        let stdin = child.stdin.take();
        let feed = async {
            if let Some(mut stdin) = stdin {
                // A grader need not read its input.
                let _ = stdin.write_all(input.as_bytes()).await;
            }
        };
        tokio::join!(feed, child.wait_with_output()).1
    }
}

/// Kills a process group if this process is killed, which closes the watchdog's input.
fn watchdog(shell: &Path, group: u32) -> io::Result<Child> {
    let mut command = std::process::Command::new(shell);
    process::own_group(&mut command).arg("-c").arg(format!("read -r line; kill -s KILL -- -{group}"));
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    Command::from(command).kill_on_drop(true).spawn()
}
