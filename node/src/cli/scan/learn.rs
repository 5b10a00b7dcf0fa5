//! The offer to learn from scanned transcripts, and their private import.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_api::{
    ApiError, ApiResult, BankLabel, BankListResponse, ImportReport, PrivateImportRequest, ScannedErrors, Skipped,
};
use folklore_api_server::MAX_BODY_BYTES;
use folklore_banks::local_bank;
use folklore_client::{Client, outdated, typed};
use folklore_config::{Home, JoinedMailbox};
use folklore_formats::NoteKind;
use folklore_models::headless;
use folklore_privacy::{LessonSource, Readers, redacted};
use folklore_workspace::{Agent, Project};
use folklore_writer::{Cost, Scan, ScannedProject};
use indicatif::HumanCount;
use serde::Serialize;

use super::report::note_skipped;
use crate::cli::{
    Context, background,
    prompt::{ask, is_interactive},
    words::{count, indent, len, table},
};

/// The author that needs no model.
pub(in crate::cli) const RULES: &str = "rules";
/// Keeps the progress bar moving.
const FILES_PER_REQUEST: usize = 32;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3600);

pub(in crate::cli) struct Offer<'a> {
    pub scan: &'a Scan,
    /// The private bank that gets the lessons, unless they stay on this node.
    pub bank: Option<&'a str>,
    /// The client that is preferred for reflection.
    pub client: Option<Agent>,
}

/// The bank that `--bank` names.
struct Target {
    id: String,
    name: String,
    readers: Readers,
}

impl Target {
    /// An unknown project may have opted out, so its lessons are never shared.
    fn admits(&self, scanned: &ScannedProject) -> bool {
        self.readers.admit(&scanned.project.as_ref().map_or(LessonSource::Private, LessonSource::of_project)).is_ok()
    }
}

#[derive(Default, Serialize)]
pub(in crate::cli) struct Learned {
    author: String,
    pub runs: u64,
    /// The rules' lessons. Those of `queued` jobs come later.
    pub lessons: u64,
    queued: u64,
    /// The repeated errors that went into the statistics.
    errors: u64,
    /// The runs of the bank's own projects that stayed on this node, because they also worked elsewhere.
    withheld: u64,
    pub skipped: Vec<Skipped>,
}

impl Offer<'_> {
    /// Shows the choices with their cost, and returns the chosen author. `flag` says how a script chooses.
    pub fn ask(&self, context: &mut Context, flag: &str) -> ApiResult<Option<String>> {
        if self.scan.projects.is_empty() || context.out.is_json() {
            return Ok(None);
        }
        let authors: Vec<_> =
            self.installed_author().filter(|_| self.cost().calls > 0).into_iter().chain([RULES]).collect();
        if !is_interactive(context) {
            let choices: String = authors.iter().map(|it| format!("\n  {it:<11}  {}", self.price(it))).collect();
            context.out.text(&format!("\nTo learn from these conversations, {flag}:{choices}"));
            return Ok(None);
        }
        let choices: String =
            authors.iter().zip(1..).map(|(it, n)| format!("\n  {n}  {it}: {}", self.price(it))).collect();
        let readers = match self.bank {
            Some(_) => "Every member of the bank will see the lessons of the projects above; a team, only its own.",
            None => "Only you will see the lessons.",
        };
        let question =
            format!("\nLearn from these conversations? {readers}\n  0  not now{choices}\nEnter a number [0]:");
        loop {
            let chosen = match ask(context, &question)?.as_str() {
                "" | "0" | "n" | "no" => return Ok(None),
                "y" | "yes" => Some(&RULES),
                reply => reply.parse::<usize>().ok().and_then(|number| authors.get(number.checked_sub(1)?)),
            };
            if let Some(author) = chosen {
                return Ok(Some((*author).to_owned()));
            }
        }
    }

    fn installed_author(&self) -> Option<&'static str> {
        use headless::Client::{ClaudeCode, Codex, GeminiCli};
        let own = match self.client {
            Some(Agent::Codex) => Codex,
            Some(Agent::Gemini) => GeminiCli,
            _ => ClaudeCode,
        };
        [own, ClaudeCode, Codex, GeminiCli].into_iter().find(|client| client.locate().is_ok()).map(|it| it.name())
    }

    fn cost(&self) -> Cost {
        self.scan.projects.iter().map(|project| project.totals.author_cost()).sum()
    }

    fn price(&self, author: &str) -> String {
        if author == RULES {
            return "no model and no cost, but only simple fixes are learned".to_owned();
        }
        let Cost { calls, tokens } = self.cost();
        let (calls, tokens) = (count(calls, "call"), HumanCount(tokens));
        format!("about {calls} with {tokens} tokens of redacted digests, on your account, in the background")
    }

    /// Starts the daemon and imports the transcripts, so that no peer can fetch them.
    pub async fn accept(&self, author: &str, context: &mut Context) -> ApiResult<Learned> {
        let mut learned = Learned { author: author.to_owned(), ..Learned::default() };
        if self.scan.projects.is_empty() {
            return Ok(learned);
        }
        if !context.out.is_json() {
            context.out.text(&format!("\nLearning with {author}: {}.", self.price(author)));
        }
        let home = context.data()?;
        if let Some(warning) = outdated::restart(&home) {
            context.out.note(&format!("folklore: warning: {warning}"));
        }
        background::ensure_running(&home, &[]).await?;
        let client = context.client()?;
        let target = self.target(&client, &home).await?;
        if let Some(target) = &target {
            context.out.note(&self.preview(target));
        }
        let requests = self.requests(author, target.as_ref());
        let bar = context.progress_bar("{spinner} Learning {bar:30} {pos}/{len} transcripts");
        if let Some(bar) = &bar {
            bar.set_length(requests.iter().map(|request| len(&request.paths)).sum());
            bar.enable_steady_tick(Duration::from_millis(200));
        }
        for request in &requests {
            let ImportReport { totals: done, notes, .. } =
                typed(&client.post_long("import/private", request, REQUEST_TIMEOUT).await?)?;
            let withheld = notes.iter().filter(|note| note.kind == NoteKind::Withheld);
            learned.withheld += withheld.map(|note| note.count).sum::<u64>();
            learned.runs += done.runs;
            learned.lessons += done.lessons;
            learned.queued += done.queued;
            learned.skipped.extend(done.skipped);
            bar.iter().for_each(|bar| bar.inc(len(&request.paths)));
        }
        drop(bar);
        if let Err(error) = self.count_errors(&client, target.as_ref(), &mut learned).await {
            context.out.note(&format!("folklore: warning: 'stats' and 'cure' lack the scanned errors: {error}"));
        }
        learned.skipped.retain(|it| !self.scan.skipped.iter().any(|known| known.path == it.path));
        if !context.out.is_json() {
            context.out.text(&learned.text());
            note_skipped(&learned.skipped, context);
        }
        Ok(learned)
    }

    /// Adds the repeated errors to the statistics, which never leave this node.
    async fn count_errors(&self, client: &Client, target: Option<&Target>, learned: &mut Learned) -> ApiResult<()> {
        // Full statistics keep the latest errors, so the largest project comes last.
        for scanned in self.scan.projects.iter().rev() {
            let bank = target.filter(|target| target.admits(scanned)).map_or(local_bank::SELECTOR, |it| &it.id);
            let project = scanned.project.as_ref().map(|project| project.name.clone());
            let request = ScannedErrors { bank: bank.to_owned(), project, errors: scanned.totals.for_statistics() };
            if !request.errors.is_empty() {
                client.post("stats/scanned", &request).await?;
                learned.errors += len(&request.errors);
            }
        }
        Ok(())
    }

    async fn target(&self, client: &Client, home: &Path) -> ApiResult<Option<Target>> {
        let Some(name) = self.bank else { return Ok(None) };
        let BankLabel { bank: id, bank_name, .. } = client.resolve_bank(Some(name.to_owned())).await?.bank;
        if typed::<BankListResponse>(&client.get("banks").await?)?.banks.iter().any(|it| it.id == id && it.public) {
            return Err(ApiError::refused(format!("'{name}' is public: lessons from transcripts need a private bank")));
        }
        let mailbox = JoinedMailbox::load(&Home::at(home))?.into_iter().find(|it| it.bank == id);
        let readers = mailbox.map_or(Readers::Members, |mailbox| mailbox.readers());
        Ok(Some(Target { id, name: bank_name, readers }))
    }

    /// Says for each project where its lessons will go.
    fn preview(&self, target: &Target) -> String {
        let row = |scanned: &ScannedProject| {
            let name = scanned.project.as_ref().map_or("(no folder)".to_owned(), |project| redacted(&project.name));
            let destination = match target.admits(scanned) {
                true => format!("to bank {}", target.name),
                false => "stay on this machine".to_owned(),
            };
            vec![name, count(scanned.totals.conversations(), "conversation"), destination]
        };
        format!("Where the lessons go:\n{}", indent(&table(self.scan.projects.iter().map(row)), "  "))
    }

    fn requests(&self, author: &str, target: Option<&Target>) -> Vec<PrivateImportRequest> {
        let mut requests = Vec::new();
        for scanned in &self.scan.projects {
            let (bank, readers) = match target.filter(|target| target.admits(scanned)) {
                Some(target) => (target.id.as_str(), &target.readers),
                None => (local_bank::SELECTOR, &Readers::ThisNode),
            };
            let tags = readers.source_tags(scanned.project.as_ref().map(Project::tags).unwrap_or_default());
            // A model would read a labelled run whole, which the estimate does not cover.
            for (files, induce) in
                [(&scanned.files, (author != RULES).then_some(author)), (&scanned.labelled_files, None)]
            {
                let files: Vec<PathBuf> = files.iter().filter(|file| file.to_str().is_some()).cloned().collect();
                let longest = files.iter().map(|file| file.as_os_str().len()).max().unwrap_or(1);
                let size = (MAX_BODY_BYTES / 2 / longest).clamp(1, FILES_PER_REQUEST);
                requests.extend(files.chunks(size).map(|paths| PrivateImportRequest {
                    paths: paths.to_vec(),
                    bank: bank.to_owned(),
                    tags: tags.clone(),
                    induce: induce.map(str::to_owned),
                }));
            }
        }
        requests
    }
}

impl Learned {
    fn text(&self) -> String {
        let mut text = format!("Learned {} from {}.", count(self.lessons, "lesson"), count(self.runs, "new run"));
        if self.queued > 0 {
            text += &format!(
                " {} is learning from them in {}: see 'folklore jobs'.",
                self.author,
                count(self.queued, "call")
            );
        }
        if self.withheld > 0 {
            let runs = count(self.withheld, "run");
            text += &format!("\nThe lessons of {runs} that also worked in other folders stay on this machine.");
        }
        if self.lessons + self.queued > 0 {
            text += "\nLater conversations get them at their start, or when they meet the same error. 'folklore list' \
                shows them.";
        }
        if self.errors > 0 {
            text += "\nThe repeated errors are now in 'folklore stats'. 'folklore cure' starts with a project's first.";
        }
        text
    }
}
