//! `folklore import`: import runs and lessons from files.

mod consent;
mod edits;
mod history;
mod team;

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use clap::Args;
use folklore_api::{
    ApiError, ApiResult, BankLabel, CaseOptions, DEFAULT_INDUCE, FolderImport, ImportBound, ImportEvent, ImportReport,
    ImportRequest, ImportResponse, ImportedFile, InBank, Labels, NoLesson, Overruled, Redacted, ResolvedBank, Shard,
    Skipped, UndoRequest, Unlabelled,
};
use folklore_client::{Client, Download};
use folklore_formats::{ImportNote, ImportNotes, NoteKind};
use indicatif::ProgressBar;
use serde::Serialize;
use tempfile::TempDir;

use super::{
    Context, EXIT_SKIPPED, incomplete,
    induce::{ModelArgs, prompt as prompt_text},
    output::clean,
    prompt,
    table_args::{TableArgs, tables_in},
    upload,
    words::{bank_label, count, in_bank, len, replaced, whole_bank},
};

/// Number of distinct "no lesson" reasons listed in the summary.
const SHOWN_REASONS: usize = 5;
const EXAMPLES_HINT: &str = "\n  the lessons from a table are examples: 'folklore list --examples' shows them";

#[derive(Debug, Args)]
pub(super) struct ImportArgs {
    /// Runs, transcripts, notes (CLAUDE.md, AGENTS.md, rules, skills, memory) or tables of past cases: files or
    /// directories, plain or as gzip, zstd or zip; '-' reads standard input. Or an exported playbook's folder
    #[arg(required_unless_present_any = ["undo", "list"], value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Format of all files; see 'folklore formats' [default: detected from the content]
    #[arg(long, value_name = "FORMAT")]
    format: Option<String>,
    /// Task outcomes, for formats that do not record them: JSON, CSV or a folder of reports
    #[arg(long, value_name = "FILE")]
    outcomes: Option<PathBuf>,
    /// How to extract lessons: 'extractive' (no model); 'claude-code', 'codex' or 'gemini-cli' (your own client, in the
    /// background); 'openai', 'gemini' or 'anthropic' (queued API calls); 'agent' (with 'folklore induce'); or 'none'
    #[arg(long, value_name = "BACKEND", default_value = DEFAULT_INDUCE)]
    induce: String,
    #[command(flatten)]
    model: ModelArgs,
    /// Maximum model calls for this import; further jobs are paused (see 'folklore jobs'). With 1000 or more, a
    /// self-hosted server gets up to 16 calls at once [default: the hourly budget]
    #[arg(long, value_name = "N")]
    max_calls: Option<u64>,
    /// Maximum model tokens, input and output combined; further jobs are paused
    #[arg(long, value_name = "N")]
    max_tokens: Option<u64>,
    /// Report the expected results and token usage without writing anything or calling a model
    #[arg(long)]
    dry_run: bool,
    /// Name or id of the bank that gets the lessons [default: the default bank; at a terminal, the files of a team's
    /// checkout are offered to the team]
    #[arg(long, value_name = "BANK")]
    bank: Option<String>,
    #[command(flatten)]
    table: TableArgs,
    /// The project that gets the cases and examples. In a bank with examples, the files are then read as tables
    /// [default: cases join the gateway's default project, and examples are for every project]
    #[arg(long, value_name = "NAME", conflicts_with_all = ["undo", "list"])]
    project: Option<String>,
    /// Import only part I of N (1/4 to 4/4), to split a corpus over several banks. Parts are assigned by content
    #[arg(long, value_name = "I/N")]
    shard: Option<Shard>,
    /// Stream events as JSON lines; a file is reported only once it is durable
    #[arg(long)]
    events: bool,
    /// Also put personal notes into the bank, and what comes from excluded folders or, for a team, from other projects
    /// [default: they stay in the bank that is never shared]
    #[arg(long)]
    personal: bool,
    /// Do not ask before a large import into a shared bank, before edited rules replace theirs, or whether a team gets
    /// the lessons
    #[arg(long, short)]
    yes: bool,
    /// Take back what the last import added, or the import with this number
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["paths", "dry_run", "list"])]
    undo: Option<Option<u64>>,
    /// List the recent imports with their numbers
    #[arg(long, conflicts_with_all = ["paths", "bank"])]
    list: bool,
}

impl ImportArgs {
    /// The import that `bank create` and `bank join` start.
    pub(super) fn of_shard(paths: Vec<PathBuf>, bank: String, shard: Shard) -> Self {
        Self {
            paths,
            format: None,
            outcomes: None,
            induce: DEFAULT_INDUCE.into(),
            model: ModelArgs::default(),
            max_calls: None,
            max_tokens: None,
            dry_run: false,
            bank: Some(bank),
            table: TableArgs::default(),
            project: None,
            shard: Some(shard),
            events: false,
            personal: false,
            yes: true,
            undo: None,
            list: false,
        }
    }
}

/// What `--json` prints.
#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    import: InBank<ImportReport>,
    /// What the edited lines of an export have changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    edited: Option<FolderImport>,
}

pub(super) async fn run(mut args: ImportArgs, context: &mut Context) -> ApiResult<u8> {
    if let Some(id) = args.undo {
        return history::undo(UndoRequest { id, bank: args.bank }, context).await;
    } else if args.list {
        return history::list(context).await;
    }
    if let Some(folder) = edits::playbook_among(&args.paths)? {
        return edits::import_folder(&folder, args, context).await;
    }
    let client = context.client()?;
    let ImportArgs { events: events_wanted, dry_run, shard, personal, yes, .. } = args;
    let _spool = spool_stdin(&mut args, context)?;
    let mut notes = ImportNotes::default();
    let cases = args.table.options()?;
    if !cases.mapping().is_empty() {
        args.paths = tables_in(&args.paths)?;
    }
    let (mut request, mut unsent) = request(args, cases)?;
    if request.paths.is_empty() {
        return Err(ApiError::bad_request("none of the paths is UTF-8 text: rename the files"));
    }
    // The import itself reports an unknown bank.
    let mut target = resolve_target(&client, request.bank.clone(), shard).await;
    let is_other = |team: &ResolvedBank| target.as_ref().is_some_and(|it| it.bank.bank != team.bank.bank);
    let mut team = team::of_paths(&client, &request, context).await.filter(is_other);
    // Any other caller gets the line once the request is accepted, so that a refusal stays its only output.
    let is_watched = prompt::is_interactive(context);
    let mut has_agreed = yes;
    // With --personal, the team would get what is otherwise kept from it.
    if let Some(team) = team.take_if(|_| is_watched && !yes && !dry_run && !personal)
        && team::ask(&client, &request, &team.bank, context).await?
    {
        request.bank = Some(team.bank.bank.clone());
        target = Some(team);
        has_agreed = true;
    }
    if let Some(target) = target.as_ref().filter(|_| is_watched) {
        announce(target, shard, dry_run, events_wanted, context);
        if target.shared && !has_agreed && !dry_run {
            consent::ask(&client, &request, &target_label(&target.bank, shard), context).await?;
        }
    }
    let mut incomplete_shard = None;
    if let Some(id) = target.as_ref().and_then(|target| imported_shard(&target.bank, shard))
        && incomplete::is_incomplete(&client, id).await?
    {
        incomplete_shard = Some(id.clone());
    }
    let bank = request.bank.clone();
    let mut events = start(&client, request, context, &mut unsent, &mut notes).await?;
    if let Some(target) = target.as_ref().filter(|_| !is_watched) {
        announce(target, shard, dry_run, events_wanted, context);
    }
    let bar = context.progress_bar("{bar:30} {bytes}/{total_bytes} {wide_msg}").filter(|_| !events_wanted);
    let mut shown = Shown { context, bar, events: events_wanted, dry_run };
    unsent.iter().for_each(|item| shown.skipped(item));
    let mut done = loop {
        let Some((event, json)) = events.next_event().await? else {
            return Err(ApiError::failed(
                "lost the connection to the daemon during the import: the reported files are saved; \
                 import the rest again",
            ));
        };
        shown.event(&event, &json);
        match event {
            ImportEvent::Done(_) => {
                break serde_json::from_str::<ImportReport>(&json)
                    .map_err(|error| ApiError::failed(format!("cannot read the import's result: {error}")))?;
            }
            ImportEvent::Error(error) => return Err(error),
            ImportEvent::File(_) | ImportEvent::Progress { .. } => {}
        }
    };
    drop(shown);
    if let Some(id) = incomplete_shard
        && !incomplete::is_incomplete(&client, &id).await?
    {
        context.out.note("folklore: with this import, the node's copy of the shard counts as complete");
    }
    let mut edited = None;
    if !events_wanted {
        edited = edits::import_lines(&mut done.totals.skipped, bank, edits::Consent { dry_run, yes }, context).await;
    }
    done.totals.skipped.splice(0..0, unsent);
    let code = if done.totals.skipped.is_empty() { 0 } else { EXIT_SKIPPED };
    if events_wanted {
        // The daemon's events cannot mention files that were never uploaded.
        notes.iter().for_each(|note| context.out.note(&format!("folklore: {}", note_line(note))));
    } else {
        done.notes.merge(notes);
        let import = InBank { response: done, bank: target.map(|it| it.bank) };
        context.show_own(&Report { import, edited }, |Report { import: InBank { response, bank }, .. }| {
            let ImportResponse { lessons, runs, queued, .. } = response.totals;
            let has_added = !dry_run && lessons + runs + queued > 0;
            let undo = bank.iter().filter(|_| has_added).map(|_| "; 'folklore import --undo' takes it back".to_owned());
            let notes = response.notes.iter().map(|note| format!("\n  {}", note_line(note)));
            let has_table = response.notes.iter().any(|note| note.kind == NoteKind::Table);
            let examples = if has_table && has_added { EXAMPLES_HINT } else { "" };
            [summary(&response.totals)]
                .into_iter()
                .chain(notes)
                .chain([examples.to_owned()])
                .chain([in_bank(bank.as_ref().map(|bank| target_label(bank, shard)).as_ref())])
                .chain(undo)
                .chain(team.filter(|_| response.totals.lessons > 0 && !personal).map(|team| team::hint(&team.bank)))
                .collect::<String>()
        })?;
    }
    Ok(code)
}

/// The bank of an import, or the shard of it that `--shard` names.
async fn resolve_target(client: &Client, bank: Option<String>, shard: Option<Shard>) -> Option<ResolvedBank> {
    let target = client.resolve_bank(bank).await.ok()?;
    let Some(imported) = imported_shard(&target.bank, shard).cloned() else { return Some(target) };
    Some(client.resolve_bank(Some(imported)).await.unwrap_or(target))
}

/// The id of the shard that `--shard` names, if the bank has such a shard.
fn imported_shard(bank: &BankLabel, shard: Option<Shard>) -> Option<&String> {
    bank.shard_of.as_ref()?.id_of(shard?)
}

/// Unless the import is of this very shard, its lessons go to all shards.
fn target_label(bank: &BankLabel, shard: Option<Shard>) -> BankLabel {
    if imported_shard(bank, shard) == Some(&bank.bank) { bank.clone() } else { whole_bank(bank) }
}

/// Names the bank. Where stdout is JSON, only a shared one is worth a line on stderr.
fn announce(target: &ResolvedBank, shard: Option<Shard>, dry_run: bool, is_streamed: bool, context: &mut Context) {
    let verb = if dry_run { "would import" } else { "importing" };
    let audience = if target.shared { ", which other nodes share" } else { "" };
    let line = format!("{verb} into {}{audience}", bank_label(&target_label(&target.bank, shard)));
    if !context.out.is_json() && !is_streamed {
        context.out.text(&line);
    } else if target.shared {
        context.out.note(&format!("folklore: {line}"));
    }
}

/// Sends the request, with its files if the daemon is remote.
async fn start(
    client: &Client,
    request: ImportRequest,
    context: &Context,
    unsent: &mut Vec<Skipped>,
    notes: &mut ImportNotes,
) -> ApiResult<Download> {
    match context.remote()? {
        Some(_) => client.upload(upload::body(request, unsent, notes)?).await,
        None => client.download("import", Some(serde_json::json!(request))).await,
    }
}

/// Replaces the path `-` with a private copy of standard input, because importers read their input more than once.
fn spool_stdin(args: &mut ImportArgs, context: &mut Context) -> ApiResult<Option<TempDir>> {
    let all = args.paths.iter_mut().chain(&mut args.outcomes);
    let mut named = all.filter(|path| matches!(path.to_str(), Some("-" | "/dev/stdin")));
    let Some(path) = named.next() else { return Ok(None) };
    if named.next().is_some() {
        return Err(ApiError::bad_request("standard input can be read only once: name '-' once"));
    }
    // A local daemon may have a private /tmp. It also cleans this folder if the command is killed.
    let parent = if context.remote()?.is_some() {
        std::env::temp_dir()
    } else {
        context.data()?.join(folklore_ingest::upload::DIR)
    };
    let failed = |error| ApiError::failed(format!("cannot copy standard input to {}: {error}", parent.display()));
    fs::create_dir_all(&parent).map_err(failed)?;
    let dir = folklore_os::private::temporary_dir("stdin-", &parent).map_err(failed)?;
    *path = dir.path().join("stdin");
    io::copy(&mut context.input, &mut fs::File::create(path).map_err(failed)?).map_err(failed)?;
    Ok(Some(dir))
}

fn note_line(note: &ImportNote) -> String {
    let (what, noun) = match note.kind {
        NoteKind::PassedOver if note.examples.iter().any(|name| name.ends_with('/')) => ("passed over", "folder"),
        NoteKind::PassedOver => ("passed over", "file"),
        NoteKind::UnreadCall => ("could not read", "tool call"),
        NoteKind::EmptyTask => ("empty task in", "run"),
        NoteKind::Continued => ("continued", "run"),
        NoteKind::Personal => ("found", "personal lesson"),
        NoteKind::Withheld => ("kept back", "item"),
        NoteKind::Outdated => ("found", "outdated lesson"),
        NoteKind::Respelled => ("changed", "item"),
        NoteKind::UnusedTrigger => ("left out", "trigger"),
        NoteKind::Table => ("read examples from", "table"),
        NoteKind::UnreadGrade => ("could not use the grade of", "run"),
        NoteKind::UnreadDate => ("could not read the date of", "run"),
        NoteKind::Cases => ("read cases from", "table"),
        NoteKind::ReplacedCase => ("replaced", "case"),
        NoteKind::MaskedAnswer => ("masked the right answer of", "case"),
        NoteKind::Doubt => ("warning about", "table"),
        NoteKind::Remark => return note.reason.clone(),
        NoteKind::UnusedRow => ("left out", "row"),
        _ => ("noted", "item"),
    };
    // A file may have several lessons.
    let is_complete = note.count <= len(&note.examples)
        || (["lesson", "item", "case"].iter().any(|it| noun.ends_with(it)) && note.examples.len() < 3);
    let more = if is_complete { "" } else { ", …" };
    format!("{what} {} ({}{more}): {}", count(note.count, noun), note.examples.join(", "), note.reason)
}

/// Builds the request, skipping paths that are not UTF-8.
fn request(args: ImportArgs, cases: CaseOptions) -> ApiResult<(ImportRequest, Vec<Skipped>)> {
    let absolute = |path: &Path| {
        std::path::absolute(path)
            .map_err(|error| ApiError::bad_request(format!("'{}' is not a usable path: {error}", path.display())))
    };
    let (mut paths, mut skipped) = (Vec::new(), Vec::new());
    for path in &args.paths {
        let path = absolute(path)?;
        if path.to_str().is_some() {
            paths.push(path);
        } else {
            let reason = "its name is not UTF-8 text: rename it".to_owned();
            skipped.push(Skipped { path: path.display().to_string(), item: None, reason, edit: None });
        }
    }
    let outcomes = args.outcomes.as_deref().map(absolute).transpose()?;
    if let Some(path) = outcomes.iter().find(|path| path.to_str().is_none()) {
        return Err(ApiError::bad_request(format!("the name of '{}' is not UTF-8 text: rename it", path.display())));
    }
    let ImportArgs { format, induce, model, bank, max_calls, max_tokens, dry_run, shard, personal, project, .. } = args;
    let model = model.into();
    let request = ImportRequest {
        paths,
        format,
        outcomes,
        induce,
        model,
        bank,
        max_calls,
        max_tokens,
        dry_run,
        shard,
        personal,
        project,
        cases,
    };
    Ok((request, skipped))
}

/// Displays progress: a bar on a terminal, otherwise one line per file. With `--json`, only skipped items are printed,
/// to stderr.
struct Shown<'a> {
    context: &'a mut Context,
    bar: Option<ProgressBar>,
    events: bool,
    dry_run: bool,
}

impl Shown<'_> {
    fn event(&mut self, event: &ImportEvent, json: &str) {
        if self.events {
            self.context.out.json_text(json);
            return;
        }
        match event {
            ImportEvent::File(file) => {
                // Report an unreadable file as skipped, not as imported.
                let nothing = file.runs == 0 && file.duplicates == 0 && file.lessons.is_empty();
                let unread = nothing && file.skipped.iter().any(|item| item.item.is_none());
                if !self.context.out.is_json() && self.bar.is_none() && !unread {
                    self.context.out.text(&file_line(file, self.dry_run));
                }
                file.skipped.iter().filter(|item| item.edit.is_none()).for_each(|item| self.skipped(item));
            }
            ImportEvent::Progress { path, done_bytes, total_bytes } => {
                if let Some(bar) = &self.bar {
                    bar.set_length(*total_bytes);
                    bar.set_position(*done_bytes);
                    bar.set_message(clean(name_of(path)));
                }
            }
            ImportEvent::Done(_) | ImportEvent::Error(_) => {}
        }
    }

    fn skipped(&mut self, item: &Skipped) {
        let out = &mut self.context.out;
        let line = format!("folklore: {}", skipped_line(item));
        match &self.bar {
            Some(bar) => bar.suspend(|| out.note(&line)),
            None => out.note(&line),
        }
    }
}

fn name_of(path: &str) -> &str {
    let name = Path::new(path).file_name().and_then(|name| name.to_str()).unwrap_or(path);
    // Every skill has this name, and is known by its folder.
    let start = path.rmatch_indices(std::path::is_separator).nth(1).filter(|_| name == "SKILL.md");
    start.map_or(name, |(at, _)| &path[at + 1..])
}

fn file_line(file: &ImportedFile, dry_run: bool) -> String {
    format!(
        "{} {}: {}, {}, {}",
        if dry_run { "would import" } else { "imported" },
        name_of(&file.path),
        count(file.runs, "run"),
        count(len(&file.lessons), "lesson"),
        count(file.duplicates, "duplicate")
    )
}

fn skipped_line(skipped: &Skipped) -> String {
    let name = name_of(&skipped.path);
    match &skipped.item {
        Some(item) => format!("skipped {name}, {item}: {}", skipped.reason),
        // File-level errors already include the file name.
        None if skipped.reason.contains(name) => format!("skipped: {}", skipped.reason),
        None => format!("skipped {name}: {}", skipped.reason),
    }
}

fn removed(redacted: &[Redacted]) -> Vec<String> {
    let kinds: Vec<String> = redacted.iter().map(|kind| format!("{} {}", kind.count, kind.rule)).collect();
    let line = format!("  redacted: {}; rotate any keys that are still valid", kinds.join(", "));
    if kinds.is_empty() { Vec::new() } else { vec![line] }
}

fn summary(done: &ImportResponse) -> String {
    let counts = format!(
        "{}: {}, {}, {}, {} skipped",
        count(done.files, "file"),
        count(done.runs, "run"),
        count(done.lessons, "lesson"),
        count(done.duplicates, "duplicate"),
        done.skipped.len()
    );
    let merged =
        (done.merged > 0).then(|| format!("  {} merged into equivalent lessons", count(done.merged, "lesson")));
    let merged = merged.into_iter().chain(replaced(&done.replaced, done.merged));
    let labels = without_label(done.labels.as_ref()).into_iter().chain(overruled(&done.overruled));
    let more = merged.chain(labels).chain(asked(done)).collect();
    let prompt = done.dry_run.as_ref().and_then(|dry| dry.prompt.as_ref());
    let prompt = prompt.map(|prompt| format!("\nThe first prompt. {}", prompt_text(prompt))).into_iter().collect();
    [vec![counts], more, removed(&done.redacted), reasons(&done.no_lesson), prompt].concat().join("\n")
}

/// Reports runs missing from the label table, which often indicates mismatched ids.
fn without_label(labels: Option<&Labels>) -> Option<String> {
    let labels = labels.filter(|labels| labels.without > 0)?;
    let agent = |one: &Unlabelled| match one.agent.as_str() {
        "" => String::new(),
        agent => format!(" by '{agent}'"),
    };
    let example = labels.example.as_ref().map(|one| format!(", such as task '{}'{}", one.task, agent(one)));
    let runs = count(labels.without, "run");
    Some(format!("  {} has no label for {runs}{}", labels.table, example.unwrap_or_default()))
}

/// Reports runs whose outcome was changed by a label.
fn overruled(runs: &[Overruled]) -> Option<String> {
    let withdrawn: u64 = runs.iter().map(|run| len(&run.withdrawn)).sum();
    let line = format!(
        "  {} relabelled with a different outcome; {} withdrawn as a result",
        count(len(runs), "run"),
        count(withdrawn, "lesson")
    );
    (!runs.is_empty()).then_some(line)
}

/// Reports queued or estimated model usage.
fn asked(done: &ImportResponse) -> Vec<String> {
    let jobs = count(done.queued, "job");
    let mut lines = match &done.dry_run {
        Some(dry) if done.queued > 0 => {
            vec![format!("  {jobs} for the model, about {} tokens of prompts, excluding output", dry.estimated_tokens)]
        }
        None if done.queued > 0 => vec![format!("  {jobs} for the model: see 'folklore jobs' for progress")],
        _ => Vec::new(),
    };
    if let Some(ImportBound { calls, tokens }) = done.bound {
        let named = [(calls, "call"), (tokens, "token")];
        let named: Vec<String> = named.iter().filter_map(|(most, what)| Some(count((*most)?, what))).collect();
        lines.push(format!("  budget: at most {}; further jobs are paused (see 'folklore jobs')", named.join(" and ")));
    }
    if let Some(dry) = &done.dry_run {
        if dry.uncompared > 0 {
            let tasks = count(dry.uncompared, "task");
            lines.push(format!("  {tasks} too large to compare in a dry run: the estimate excludes their contrasts"));
        }
        lines.push("  nothing was written and no model was called".to_owned());
    }
    lines
}

/// Why runs taught nothing, most frequent first.
fn reasons(no_lesson: &[NoLesson]) -> Vec<String> {
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for run in no_lesson {
        *counts.entry(run.reason.as_str()).or_default() += 1;
    }
    let mut counts: Vec<(&str, u64)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, n)| Reverse(*n));
    let more: u64 = counts.iter().skip(SHOWN_REASONS).map(|(_, n)| n).sum();
    let line = |(reason, n): &(&str, u64)| format!("  no lesson from {}: {reason}", count(*n, "run"));
    let mut lines: Vec<String> = counts.iter().take(SHOWN_REASONS).map(line).collect();
    if more > 0 {
        lines.push(format!("  no lesson from {} for other reasons: use --json for the full list", count(more, "run")));
    }
    lines
}

#[cfg(test)]
mod tests {
    use folklore_api::{Ask, DryRun, PromptView, Replaced};

    use super::*;

    #[test]
    fn a_file_reads_as_one_line() {
        let lessons = (0..7).map(|n| n.to_string()).collect();
        let file = ImportedFile { path: "/x/a b.json".into(), runs: 12, lessons, ..Default::default() };
        assert_eq!(file_line(&file, false), "imported a b.json: 12 runs, 7 lessons, 0 duplicates");
        assert_eq!(file_line(&file, true), "would import a b.json: 12 runs, 7 lessons, 0 duplicates");
    }

    #[test]
    fn what_a_model_would_cost_is_told_before_anybody_pays() {
        let prompt = PromptView {
            ask: Ask::Lessons,
            runs: vec!["ab".into()],
            system: "the rules".into(),
            user: "RUN 1".into(),
            estimated_tokens: 900,
            service: Some("openai:m at http://127.0.0.1:1".into()),
        };
        let done = ImportResponse {
            files: 1,
            runs: 3,
            queued: 4,
            bound: Some(ImportBound { calls: Some(1), tokens: Some(50_000) }),
            dry_run: Some(DryRun { estimated_tokens: 4_000, prompt: Some(prompt), uncompared: 0 }),
            ..Default::default()
        };
        assert_eq!(
            summary(&done),
            "1 file: 3 runs, 0 lessons, 0 duplicates, 0 skipped\n  4 jobs for the model, about 4000 tokens of \
             prompts, excluding output\n  budget: at most 1 call and 50000 tokens; further jobs are paused (see \
             'folklore jobs')\n  nothing was written and no model was called\n\nThe first prompt. It would go to \
             openai:m at http://127.0.0.1:1. About 900 tokens.\n\nthe rules\n\nRUN 1"
        );
        let done = ImportResponse { dry_run: None, ..done };
        assert!(
            summary(&done)
                .contains("4 jobs for the model: see 'folklore jobs' for progress\n  budget: at most 1 call and")
        );
    }

    #[test]
    fn what_was_skipped_is_named_once() {
        let line = |item: Option<&str>, reason: &str| {
            let (path, item) = ("/x/a.json".into(), item.map(str::to_owned));
            skipped_line(&Skipped { path, item, reason: reason.into(), edit: None })
        };
        assert_eq!(line(None, "a.json is empty"), "skipped: a.json is empty");
        assert_eq!(line(None, "permission denied"), "skipped a.json: permission denied");
        assert_eq!(line(Some("item 3"), "no steps"), "skipped a.json, item 3: no steps");
    }

    #[test]
    fn the_summary_counts_and_groups_reasons() {
        let no_lesson = |n: usize, reason: &str| vec![NoLesson { run: "r".into(), reason: reason.to_owned() }; n];
        let done = ImportResponse {
            files: 1,
            runs: 9,
            lessons: 2,
            duplicates: 0,
            merged: 4,
            replaced: vec![Replaced {
                title: "Weigh it".into(),
                content: "Weigh it.".into(),
                by: "bafk1".into(),
                by_title: "Weigh".into(),
            }],
            queued: 0,
            bound: None,
            dry_run: None,
            skipped: vec![],
            overruled: vec![],
            labels: Some(Labels {
                table: "labels.json".into(),
                runs: 7,
                without: 2,
                example: Some(Unlabelled { task: "desk-4".into(), agent: "clerk".into() }),
            }),
            redacted: vec![],
            no_lesson: [no_lesson(1, "too short"), no_lesson(3, "nobody labelled it")].concat(),
        };
        assert_eq!(
            summary(&done),
            "1 file: 9 runs, 2 lessons, 0 duplicates, 0 skipped\n  4 lessons merged into equivalent lessons\n  \
             not kept: 'Weigh it', a duplicate of bafk1 ('Weigh')\n  not kept: 3 more; use --json to list them\n  \
             labels.json has no label for 2 runs, such as task 'desk-4' by 'clerk'\n  no lesson from 3 runs: nobody labelled it\n  \
             no lesson from 1 run: too short"
        );
        let many: Vec<NoLesson> = (0..8).flat_map(|n| no_lesson(1, &format!("reason {n}"))).collect();
        assert_eq!(
            reasons(&many).last().unwrap(),
            "  no lesson from 3 runs for other reasons: use --json for the full list"
        );
    }
}
