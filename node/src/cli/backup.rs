//! `folklore backup` and `folklore restore`.

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
};

use clap::Args;
use folklore_api::{ApiResult, ErrorCode};
use folklore_client::Client;
use folklore_config::{Backup, Home, HomeFile, files};
use folklore_sharing::{Container, ContainerKind, Restored, Revocations, backup, cannot};
use serde::Serialize;
use serde_json::json;

use super::{
    Context,
    files::{is_stdio, open_seekable, replacement},
    words::{bytes, count, fields, indent},
};

#[derive(Debug, Args)]
pub(super) struct BackupArgs {
    /// The file to write, or - for stdout. It contains the node's private key
    #[arg(required_unless_present = "list")]
    file: Option<PathBuf>,
    /// List the kinds of file in a data directory, with what a backup holds and what erases or expires them
    #[arg(long, conflicts_with = "file")]
    list: bool,
}

#[derive(Debug, Args)]
pub(super) struct RestoreArgs {
    /// A file that 'folklore backup' wrote, or - for stdin
    file: PathBuf,
    /// Replace an existing data directory; its contents are moved to a subdirectory
    #[arg(long)]
    force: bool,
}

pub(super) async fn backup(args: BackupArgs, context: &mut Context) -> ApiResult<u8> {
    let Some(file) = args.file else { return list(context) };
    let (dir, failed) = (context.data()?, cannot(format!("write {}", file.display())));
    if is_stdio(&file) {
        write(&dir, &mut io::stdout()).await?;
        return io::stdout().flush().map(|()| 0).map_err(failed);
    }
    let out = replacement(&file).map_err(&failed)?;
    // Some removable media have no permissions.
    if let Err(error) = folklore_os::private::restrict(out.path()) {
        context.out.note(&format!("warning: cannot make the backup private: {error}"));
    }
    write(&dir, &mut out.file()).await?;
    Container::verify(ContainerKind::Backup, out.file()).map_err(&failed)?;
    let size = out.commit().and_then(|file| file.metadata()).map_err(&failed)?.len();
    context.show_own(&json!({"file": file.to_string_lossy(), "bytes": size}), |_| {
        format!("wrote {} ({}); keep it secret: it contains this node's private key", file.display(), bytes(size))
    })
}

#[derive(Serialize)]
struct Listing {
    files: &'static [HomeFile],
    /// The files of this home that are of no listed kind.
    unlisted: Vec<Unlisted>,
}

#[derive(Serialize)]
struct Unlisted {
    path: String,
    backup: Backup,
}

fn list(context: &mut Context) -> ApiResult<u8> {
    let describe = |path: String| {
        let backup = if files::is_copied(&path) { Backup::Copied } else { Backup::LeftOut };
        Unlisted { path, backup }
    };
    let unlisted = files::unlisted(&context.data()?).into_iter().map(describe).collect();
    context.show_own(&Listing { files: files::FILES, unlisted }, listing_text)
}

fn listing_text(listing: &Listing) -> String {
    let is_held = |backup| if backup == Backup::LeftOut { "no" } else { "yes" };
    let mut sections = Vec::new();
    for file in listing.files {
        let details = fields(&[
            ("holds", file.contents),
            ("backed up", is_held(file.backup)),
            ("erased by", file.erased_by),
            ("expires", file.expires),
        ]);
        sections.push(format!("{}\n{}", file.paths.join(", "), indent(&details, "  ")));
    }
    for file in &listing.unlisted {
        let details = fields(&[("holds", "unknown"), ("backed up", is_held(file.backup))]);
        sections.push(format!("{}\n{}", file.path, indent(&details, "  ")));
    }
    sections.join("\n")
}

async fn write(dir: &Path, out: &mut dyn Write) -> ApiResult<()> {
    match async { Client::find(dir)?.download("backup", None).await }.await {
        Ok(download) => download.copy_to(out).await,
        Err(error) if error.code == ErrorCode::Unavailable => backup::write_offline(&Home::open(dir)?, out),
        Err(error) => Err(error),
    }
}

pub(super) fn restore(args: &RestoreArgs, context: &mut Context) -> ApiResult<u8> {
    let file = open_seekable(&args.file, &mut context.input)?;
    let restored = backup::restore(&file, &context.data()?, args.force)?;
    context.show_own(&restored, describe)
}

fn describe(restored: &Restored) -> String {
    let (lessons, runs) = (count(restored.lessons as u64, "lesson"), count(restored.runs as u64, "finished run"));
    let mut lines = vec![format!("restored node {} with {lessons} and {runs}", restored.node)];
    if let Some(dir) = &restored.replaced {
        lines.push(format!("the previous contents are in {}", dir.display()));
        lines.push("check and then delete that folder: an erasure fails for as long as it may keep the text".into());
    }
    if restored.erased_runs > 0 {
        lines.push(format!(
            "left out {} that the replaced data directory had erased",
            count(restored.erased_runs, "run")
        ));
    }
    if restored.has_due_erasures {
        lines.push("the daemon repeats the erasures since the backup at its next start, before it serves".into());
    }
    if !restored.erasures_kept {
        lines.push(
            "text erased since the backup may be back, because this node's later state is missing or damaged:".into(),
        );
        lines.push("  repeat each 'runs drop', 'forget', 'import --undo' and deletion of a thread since then".into());
    }
    let Revocations { revocations_kept, revoked_tokens, kept_secrets } = &restored.revocations;
    if !revoked_tokens.is_empty() {
        lines.push(format!(
            "left out the tokens that the replaced data directory no longer had: {}",
            revoked_tokens.join(", ")
        ));
    }
    if !kept_secrets.is_empty() {
        lines.push(format!("kept the replaced data directory's newer secrets: {}", kept_secrets.join(", ")));
    }
    if !revocations_kept {
        lines.push("tokens revoked since the backup may be valid again: check 'folklore token list'".into());
        lines.push("members removed and tickets revoked since the backup may be back until the next sync".into());
    }
    lines.push("start the node with 'folklore up', but never while the original runs: they share one identity".into());
    lines.join("\n")
}
