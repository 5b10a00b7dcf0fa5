//! The offer to learn from scanned transcripts, and their private import.

use std::{path::PathBuf, time::Duration};

use indicatif::HumanCount;
use serde::Serialize;

use super::report::note_skipped;
use crate::{
    api::{Answer, ApiError, BankListResponse, ImportResponse, PrivateImportRequest, Skipped},
    cli::{
        Context, background, bank,
        prompt::{ask, is_interactive},
        words::{count, len},
    },
    client::{Client, outdated, typed},
    engine::local_bank,
    hooks::Agent,
    http::MAX_BODY_BYTES,
    scan::{Cost, Scan},
    service::headless,
};

/// The author that needs no model.
pub(in crate::cli) const RULES: &str = "rules";
/// Keeps the progress bar moving. A model's files go in larger requests, because each one may ask about an error again.
const FILES_PER_REQUEST: usize = 32;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3600);

pub(in crate::cli) struct Offer<'a> {
    pub scan: &'a Scan,
    /// The private bank that gets the lessons, unless they stay on this node.
    pub bank: Option<&'a str>,
    /// The client that is preferred as the background author.
    pub client: Option<Agent>,
}

#[derive(Default, Serialize)]
pub(in crate::cli) struct Learned {
    author: String,
    pub runs: u64,
    /// The rules' lessons. Those of `queued` jobs come later.
    pub lessons: u64,
    queued: u64,
    pub skipped: Vec<Skipped>,
}

impl Offer<'_> {
    /// Shows the choices with their cost, and returns the chosen author. `flag` says how a script chooses.
    pub fn ask(&self, context: &mut Context, flag: &str) -> Answer<Option<String>> {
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
        let readers = if self.bank.is_some() { "Every member of the bank" } else { "Only you" };
        let question = format!(
            "\nLearn from these conversations? {readers} will see the lessons.\n  0  not now{choices}\nEnter a number [0]:"
        );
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
        self.scan.projects.iter().map(|project| project.tally.author_cost()).sum()
    }

    fn price(&self, author: &str) -> String {
        if author == RULES {
            return "no model and no cost, but only simple fixes are learned".to_owned();
        }
        let Cost { calls, tokens } = self.cost();
        let (calls, tokens) = (count(calls, "call"), HumanCount(tokens));
        format!("about {calls} with {tokens} tokens of redacted excerpts, on your account, in the background")
    }

    /// Starts the daemon and imports the transcripts, so that no peer can fetch them.
    pub async fn accept(&self, author: &str, context: &mut Context) -> Answer<Learned> {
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
        let requests = self.requests(author, self.private_bank(&client).await?.as_deref());
        let bar = context.progress_bar("{spinner} Learning {bar:30} {pos}/{len} transcripts");
        if let Some(bar) = &bar {
            bar.set_length(requests.iter().map(|request| len(&request.paths)).sum());
            bar.enable_steady_tick(Duration::from_millis(200));
        }
        for request in &requests {
            let done: ImportResponse = typed(&client.post_long("import/private", request, REQUEST_TIMEOUT).await?)?;
            learned.runs += done.runs;
            learned.lessons += done.lessons;
            learned.queued += done.queued;
            learned.skipped.extend(done.skipped);
            bar.iter().for_each(|bar| bar.inc(len(&request.paths)));
        }
        drop(bar);
        learned.skipped.retain(|it| !self.scan.skipped.iter().any(|known| known.path == it.path));
        if !context.out.is_json() {
            context.out.text(&learned.text());
            note_skipped(&learned.skipped, context);
        }
        Ok(learned)
    }

    async fn private_bank(&self, client: &Client) -> Answer<Option<String>> {
        let Some(name) = self.bank else { return Ok(None) };
        let id = bank::resolve(client, Some(name.to_owned())).await?.bank.bank;
        if typed::<BankListResponse>(&client.get("banks").await?)?.banks.iter().any(|it| it.id == id && it.public) {
            return Err(ApiError::refused(format!("'{name}' is public: lessons from transcripts need a private bank")));
        }
        Ok(Some(id))
    }

    fn requests(&self, author: &str, bank: Option<&str>) -> Vec<PrivateImportRequest> {
        let mut requests = Vec::new();
        for scanned in &self.scan.projects {
            // An unknown project may have opted out, so its lessons are never shared.
            let bank = bank.filter(|_| scanned.project.is_some()).unwrap_or(local_bank::SELECTOR);
            // A model would read a labelled run whole, which the estimate does not cover.
            for (files, induce) in
                [(&scanned.files, (author != RULES).then_some(author)), (&scanned.labelled_files, None)]
            {
                let files: Vec<PathBuf> = files.iter().filter(|file| file.to_str().is_some()).cloned().collect();
                let longest = files.iter().map(|file| file.as_os_str().len()).max().unwrap_or(1);
                let size = if induce.is_some() { (MAX_BODY_BYTES / 2 / longest).max(1) } else { FILES_PER_REQUEST };
                requests.extend(files.chunks(size).map(|paths| PrivateImportRequest {
                    paths: paths.to_vec(),
                    bank: bank.to_owned(),
                    tags: scanned.project.iter().map(|project| project.tag()).collect(),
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
            text += &format!(" {} is writing up to {} more: see 'folklore jobs'.", self.author, self.queued);
        }
        if self.lessons + self.queued > 0 {
            text += "\nThe next conversation in each project is briefed with them. 'folklore list' shows them.";
        }
        text
    }
}
