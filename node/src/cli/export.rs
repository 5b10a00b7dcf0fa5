//! `folklore export`: write lessons for `import`, for agents or for ReasoningBank.

mod library_skill;
mod playbook;
mod project;
mod prompt;
mod skills;

use std::{
    fs,
    io::{self, BufWriter, ErrorKind, Write},
    path::{Path, PathBuf},
};

use clap::{Args, ValueEnum};
use folklore_api::{ApiError, ApiResult, ExportLine, ExportRequest, LessonLine, LessonQuery};
use folklore_client::Download;
use folklore_fixes::tags::Tags;
use folklore_formats::{
    brief,
    table::{EXPORT_HEADER, export_row},
};
use folklore_protocol::{LessonKind, Outcome};
use folklore_recall::triggers;
use folklore_sharing::{cannot, markdown};
use folklore_store::run::one_line;
use serde::Serialize;
use serde_json::{Value, json};

use self::project::Selected;
use super::{
    Context,
    bank::publish::read_folder,
    files::{is_stdio, replacement},
    incomplete::{self, Taken},
    words::count,
};

#[derive(Debug, Args)]
pub(super) struct ExportArgs {
    /// Only this bank, by name or id [default: all banks]
    #[arg(long)]
    bank: Option<String>,
    /// What to write. All formats but jsonl and examples leave out the lessons that hooks would not inject, and without
    /// --bank the private ones
    #[arg(long, value_enum, default_value = "jsonl")]
    format: Format,
    /// The file to write [default: stdout], or the directory for skills [default: .agents/skills] or for a playbook
    /// [default: playbook]
    #[arg(short, long, value_name = "PATH")]
    out: Option<PathBuf>,
    /// Only this kind: strategy, pitfall, contrast or procedure
    #[arg(long)]
    kind: Option<LessonKind>,
    /// Only this project: its name as in 'list', or its directory, which also keeps the lessons of no project. With a
    /// name, markdown is text for a prompt
    #[arg(long, value_name = "PROJECT")]
    project: Option<PathBuf>,
    /// Only the lessons of the agent with this name, as in 'list'
    #[arg(long, value_name = "NAME")]
    agent: Option<String>,
    /// With --format examples, only those that have exactly this answer
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    answer: Option<String>,
    /// With --format skill, write the Markdown lessons in this folder as one skill. Needs no data directory
    #[arg(long, value_name = "DIR", conflicts_with_all = ["bank", "kind", "project", "agent"])]
    from: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, ValueEnum)]
enum Format {
    /// JSON Lines, which 'folklore import' reads back with the same ids
    Jsonl,
    /// A section of AGENTS.md; the rest of an existing file is kept
    Markdown,
    /// A folder with a SKILL.md for each lesson
    Skill,
    /// A folder with a Markdown file for each rule of a project, which 'folklore import' reads back after editing
    Playbook,
    /// A ReasoningBank memory file
    ReasoningBank,
    /// The examples as CSV, which 'folklore import' reads back after editing
    Examples,
}

#[derive(Default, Serialize)]
struct Report {
    lessons: u64,
    held: u64,
    /// Skills of an earlier export that this one no longer has.
    removed: u64,
    /// Says which banks or shards this node stores only in part.
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<String>,
}

/// The daemon's response, counted as it is read.
struct Lessons {
    lines: Download,
    report: Report,
    /// Whether to leave out the lessons and examples that belong to no project.
    needs_project: bool,
    without_project: u64,
}

impl Lessons {
    async fn next(&mut self) -> io::Result<Option<Box<LessonLine>>> {
        while let Some(line) = self.lines.next_line().await.map_err(io::Error::other)? {
            match serde_json::from_slice(&line)? {
                ExportLine::Lesson(lesson) if self.needs_project && !lesson.fields.tags.has_project() => {
                    self.without_project += 1;
                }
                ExportLine::Lesson(lesson) => {
                    self.report.lessons += 1;
                    return Ok(Some(lesson));
                }
                _ => self.report.held += 1,
            }
        }
        Ok(None)
    }
}

pub(super) async fn run(args: ExportArgs, context: &mut Context) -> ApiResult<u8> {
    let ExportArgs { bank, format, out, kind, project, agent, answer, from } = args;
    let examples = format == Format::Examples;
    if answer.is_some() && !examples {
        return Err(ApiError::bad_request("--answer needs --format examples"));
    }
    let noun = if examples { "example" } else { "lesson" };
    let default_folder = match format {
        Format::Skill => Some(".agents/skills"),
        Format::Playbook => Some("playbook"),
        _ => None,
    };
    let path = out.unwrap_or_else(|| default_folder.unwrap_or("-").into());
    if default_folder.is_some() && is_stdio(&path) {
        return Err(ApiError::bad_request("skills and playbooks are folders: name a directory with --out"));
    }
    if let Some(folder) = from {
        return export_folder(&folder, format, &path, context);
    }
    if format == Format::Playbook {
        if kind.is_some() {
            return Err(ApiError::bad_request("a playbook is exported whole: omit --kind"));
        }
        if agent.is_some() {
            return Err(ApiError::bad_request("this format has a folder for each agent of a project: omit --agent"));
        }
        return playbook::export(&path, bank, project, context).await;
    }
    let among = LessonQuery { bank: bank.clone(), examples, ..LessonQuery::default() };
    if let Some(name) = &agent {
        let query = LessonQuery { agent: agent.clone(), limit: 1, ..among.clone() };
        let page = project::fetch(&query, context).await?;
        if page.total + page.unsearched == 0 {
            let message = format!("no {noun} belongs to an agent called '{}': see 'folklore list'", brief(name));
            return Err(ApiError::not_found(message));
        }
    }
    let selected = match project {
        Some(text) => Some(project::select(&text, among, context).await?),
        None => None,
    };
    let is_named = matches!(selected, Some(Selected::Named(_)));
    let project_tag = selected.as_ref().map(Selected::tag);
    let request = ExportRequest {
        bank,
        kind,
        project_tag,
        agent,
        for_agents: format != Format::Jsonl && !examples,
        examples,
        answer,
    };
    let lines = context.client()?.download("export", Some(json!(request))).await?;
    let note = incomplete::warn(request.bank.map_or(Taken::AllBanks, Taken::Named), "the export", context).await?;
    let report = Report { note, ..Report::default() };
    let mut lessons = Lessons { lines, report, needs_project: is_named, without_project: 0 };
    let target = if is_stdio(&path) { "stdout".into() } else { path.to_string_lossy() };
    let written = if is_named && format == Format::Markdown {
        prompt::write(&mut lessons, &prompt::public_banks(context).await?, &path).await
    } else {
        write(&mut lessons, format, &path).await
    };
    match written {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => return Ok(0),
        result => result.map_err(cannot(format!("export to {target}")))?,
    }
    if lessons.without_project > 0 {
        context.out.note(&format!("left out {} without a project", count(lessons.without_project, noun)));
    }
    let report = lessons.report;
    if report.held > 0 {
        let reason = match format {
            Format::Jsonl => {
                "that redaction makes too long, or that others wrote and an import would release to agents; \
                 'folklore bundle write' includes all"
            }
            Format::Examples => "that a table cannot hold: later steps, calls, attachments or masked values",
            _ => {
                "that must stay private or that hooks would not inject (untrusted, disputed or dangerous), or only at their error; see 'folklore review'"
            }
        };
        context.out.note(&format!("left out {} {reason}", count(report.held, noun)));
    }
    if report.removed > 0 {
        context.out.note(&format!("removed {} of an earlier export", count(report.removed, "skill")));
    }
    if !is_stdio(&path) {
        context.show_own(&report, |report| format!("exported {} to {target}", count(report.lessons, noun)))?;
    }
    Ok(0)
}

fn export_folder(folder: &Path, format: Format, dir: &Path, context: &mut Context) -> ApiResult<u8> {
    if format != Format::Skill {
        return Err(ApiError::bad_request("--from needs --format skill"));
    }
    let bank = read_folder(folder, "exported", context)?;
    let target = dir.display();
    let report = library_skill::write(&bank, dir).map_err(cannot(format!("export to {target}")))?;
    if report.held > 0 {
        context
            .out
            .note(&format!("left out {}, since a skill asks for no approval", count(report.held, "risky lesson")));
    }
    context.show_own(&report, |report| format!("exported {} to {target}", count(report.lessons, "lesson")))
}

async fn write(lessons: &mut Lessons, format: Format, path: &Path) -> io::Result<()> {
    let render: fn(&LessonLine) -> io::Result<String> = match format {
        Format::Skill => return write_skills(lessons, path).await,
        Format::Examples => return write_examples(lessons, path).await,
        Format::Playbook => unreachable!("a playbook has a route of its own"),
        Format::Jsonl => |lesson| Ok(serde_json::to_string(lesson)?),
        Format::Markdown => |lesson| Ok(markdown::lesson(lesson, "###")),
        Format::ReasoningBank => |lesson| Ok(reasoning_bank(lesson).to_string()),
    };
    let file = (!is_stdio(path)).then(|| replacement(path)).transpose()?;
    let (before, after) = match format {
        Format::Markdown if file.is_some() && path.exists() => markdown::around_lessons(&fs::read_to_string(path)?)?,
        Format::Markdown => markdown::around_lessons("")?,
        _ => Default::default(),
    };
    let mut out = writer(file.as_ref())?;
    out.write_all(before.as_bytes())?;
    while let Some(lesson) = lessons.next().await? {
        writeln!(out, "{}", render(&lesson)?)?;
    }
    out.write_all(after.as_bytes())?;
    out.flush()?;
    file.map(folklore_os::Replacement::commit).transpose().map(drop)
}

/// Writes to `file`, or else to stdout.
fn writer(file: Option<&folklore_os::Replacement>) -> io::Result<BufWriter<Box<dyn Write>>> {
    Ok(BufWriter::<Box<dyn Write>>::new(match file {
        Some(file) => Box::new(file.file().try_clone()?),
        None => Box::new(io::stdout()),
    }))
}

async fn write_examples(lessons: &mut Lessons, path: &Path) -> io::Result<()> {
    let file = (!is_stdio(path)).then(|| replacement(path)).transpose()?;
    let mut out = writer(file.as_ref())?;
    writeln!(out, "{EXPORT_HEADER}")?;
    while let Some(line) = lessons.lines.next_line().await.map_err(io::Error::other)? {
        match serde_json::from_slice(&line)? {
            ExportLine::Example { project, .. } if lessons.needs_project && project.is_empty() => {
                lessons.without_project += 1;
            }
            ExportLine::Example { input, answer, project } => {
                writeln!(out, "{}", export_row(&input, &answer, &project))?;
                lessons.report.lessons += 1;
            }
            _ => lessons.report.held += 1,
        }
    }
    out.flush()?;
    file.map(folklore_os::Replacement::commit).transpose().map(drop)
}

async fn write_skills(lessons: &mut Lessons, dir: &Path) -> io::Result<()> {
    let mut directory = skills::Directory::open(dir)?;
    while let Some(lesson) = lessons.next().await? {
        directory.write(&lesson)?;
    }
    lessons.report.removed = directory.remove_stale()?;
    Ok(())
}

fn reasoning_bank(line: &LessonLine) -> Value {
    let lesson = &line.fields;
    let or_title = |text: &String| if text.is_empty() { lesson.title.clone() } else { text.clone() };
    let exception = if lesson.not_when.is_empty() { String::new() } else { format!("\nNot when: {}", lesson.not_when) };
    // The content must not be able to start another item or field.
    let mut content = format!("{}{exception}", lesson.content);
    for heading in ["# Memory Item", "# Title", "# Description", "# Content"] {
        content = content.replace(heading, &heading.replace("# ", "# > "));
    }
    let (title, description) = (&lesson.title, one_line(&or_title(&triggers::condition(lesson))));
    let failed = line.evidence.as_ref().is_some_and(|evidence| evidence.outcome == Some(Outcome::Failure));
    json!({
        "task_id": line.id,
        "query": or_title(&lesson.task),
        "status": if failed || lesson.kind == LessonKind::Pitfall { "fail" } else { "success" },
        "memory_items": [format!("# Memory Item 1\n## Title {title}\n## Description {description}\n## Content {content}")],
    })
}
