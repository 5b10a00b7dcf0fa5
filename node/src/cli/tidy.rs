//! `folklore tidy`: one pass over a project's lessons, by the agent that runs the command or by the configured model.

mod agents_md;
mod report;

use std::{
    fs::File,
    io::Write,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use folklore_api::{
    ApiError, ApiResult, AppliedPlan, ApplyPlanRequest, ModelPlan, TidyPlan, TidyProposal, TidyRequest, TidyWork,
    UndonePass,
};
use folklore_api_server::MAX_BODY_BYTES;
use folklore_client::typed;
use folklore_sharing::cannot;
use folklore_workspace::Project;
use serde::Serialize;

use super::{
    Context,
    input::{read_text, unfenced},
    prompt,
    words::count,
};

/// Every change waits for the disk.
const WRITE_TIMEOUT: Duration = Duration::from_secs(900);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The model is given up after this many plans in a row that leave as much work as before.
const MAX_FRUITLESS_PLANS: usize = 3;

#[derive(Debug, Args)]
pub(super) struct TidyArgs {
    /// Show the changes of the plan in this file, and make them if you agree; '-' reads it from standard input
    #[arg(long, value_name = "PLAN", group = "step")]
    apply: Option<PathBuf>,
    /// Have the configured model write the plans; it is sent the lessons and excerpts of the committed files
    #[arg(long, group = "step")]
    model: bool,
    /// Take back this project's latest pass
    #[arg(long, group = "step", conflicts_with_all = ["all", "bank"])]
    undo: bool,
    /// Print the lessons that passes have proposed for AGENTS.md, as a diff for 'git apply'
    #[arg(long, group = "step")]
    agents_md: bool,
    /// Make the changes without asking
    #[arg(short, long, requires = "step")]
    yes: bool,
    /// Check every lesson that was not judged at this commit, not only the doubtful ones
    #[arg(long)]
    all: bool,
    /// Name or id of a bank [default: the project's, and your own lessons in other private banks]
    #[arg(long)]
    bank: Option<String>,
}

/// The result of `--model`.
#[derive(Default, Serialize)]
struct ModelPass {
    plans: Vec<AppliedPlan>,
    /// The file with the last plan, if that was not confirmed.
    saved: Option<String>,
}

struct Pass<'a> {
    context: &'a mut Context,
    request: TidyRequest,
    is_confirmed: bool,
}

pub(super) async fn run(args: TidyArgs, context: &mut Context) -> ApiResult<u8> {
    let Project { name, aliases, root, .. } =
        Project::of(&std::env::current_dir().map_err(cannot("locate the current directory"))?);
    let checkout = if context.remote()?.is_some() { None } else { Some(root.display().to_string()) };
    let request = TidyRequest { project: name, aliases, checkout, bank: args.bank, all: args.all };
    let mut pass = Pass { context, request, is_confirmed: args.yes };
    match args.apply {
        Some(file) => pass.apply_file(&file).await,
        None if args.model => pass.by_model().await,
        None if args.undo => pass.undo().await,
        None if args.agents_md => pass.propose(&root).await,
        None => pass.show_work().await,
    }
}

impl Pass<'_> {
    /// The command that continues this pass.
    fn command(&self) -> String {
        let mut command = "folklore tidy".to_owned();
        if self.request.all {
            command += " --all";
        }
        if let Some(bank) = &self.request.bank {
            command += &format!(" --bank {}", shlex::try_quote(bank).unwrap_or_default());
        }
        command
    }

    fn say(&mut self, text: &str) {
        if !self.context.out.is_json() {
            self.context.out.text(text);
        }
    }

    async fn show_work(&mut self) -> ApiResult<u8> {
        let answer = self.context.client()?.post("tidy", &self.request).await?;
        let command = self.command();
        self.context.show_with_warnings(&answer, |work| report::work(work, &command))
    }

    async fn apply_file(&mut self, file: &Path) -> ApiResult<u8> {
        let text = if file == Path::new("-") {
            read_text(&mut self.context.input, MAX_BODY_BYTES, "the plan")?
        } else {
            let mut opened = File::open(file).map_err(cannot(format!("read {}", file.display())))?;
            read_text(&mut opened, MAX_BODY_BYTES, "the plan")?
        };
        let plan = folklore_formats::json::read(unfenced(&text).as_bytes()).map_err(|error| {
            ApiError::bad_request(format!("the plan is not valid: {error}; 'folklore tidy' shows its form"))
        })?;
        let outcome = self.apply(plan).await?;
        let command = self.command();
        self.context.show_own(&outcome, |outcome| report::next_step(outcome, &command))
    }

    /// Shows a plan's changes, and makes them if the user agrees.
    async fn apply(&mut self, plan: TidyPlan) -> ApiResult<AppliedPlan> {
        let client = self.context.client()?;
        let mut request = ApplyPlanRequest { pass: self.request.clone(), plan, confirmed: self.is_confirmed };
        let mut outcome: AppliedPlan = typed(&client.post_long("tidy/apply", &request, WRITE_TIMEOUT).await?)?;
        self.say(&report::changes(&outcome));
        if !outcome.applied && prompt::confirm(self.context, "Make these changes?")? {
            request.confirmed = true;
            outcome = typed(&client.post_long("tidy/apply", &request, WRITE_TIMEOUT).await?)?;
            self.say(&report::summary(&outcome));
        }
        Ok(outcome)
    }

    async fn by_model(&mut self) -> ApiResult<u8> {
        let work: TidyWork = typed(&self.context.client()?.post("tidy", &self.request).await?)?;
        for warning in &work.warnings {
            self.context.out.note(&format!("folklore: warning: {warning}"));
        }
        let mut done = ModelPass::default();
        let mut least_work = work.backlog.total;
        let mut fruitless = 0;
        while least_work > 0 && done.saved.is_none() {
            if fruitless == MAX_FRUITLESS_PLANS {
                let left = count(least_work, "lesson");
                return Err(ApiError::failed(format!(
                    "the model leaves {left} undecided: let your agent run 'folklore tidy'"
                )));
            }
            let plan = self.ask_model().await?;
            let outcome = self.apply(plan.clone()).await?;
            if !outcome.applied {
                done.saved = Some(save(&plan).map_err(cannot("save the plan"))?.display().to_string());
            }
            fruitless = if outcome.backlog.total < least_work { 0 } else { fruitless + 1 };
            least_work = least_work.min(outcome.backlog.total);
            done.plans.push(outcome);
        }
        let command = self.command();
        self.context.show_own(&done, |done| match (&done.saved, done.plans.last()) {
            (Some(file), _) => format!("This plan was not applied. To apply it: {command} --apply {file} --yes"),
            (None, Some(last)) => report::next_step(last, &command),
            (None, None) => report::work(&work, &command),
        })
    }

    async fn ask_model(&mut self) -> ApiResult<TidyPlan> {
        let client = self.context.client()?;
        self.context.out.note("Asking the model about the next batch.");
        loop {
            let ModelPlan { plan, warnings } = typed(&client.post("tidy/ask", &self.request).await?)?;
            for warning in warnings {
                self.context.out.note(&format!("folklore: warning: left out of the model's plan: {warning}"));
            }
            match plan {
                Some(plan) => return Ok(plan),
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    async fn undo(&mut self) -> ApiResult<u8> {
        let answer = self.context.client()?.post_long("tidy/undo", &self.request, WRITE_TIMEOUT).await?;
        self.context.show_with_warnings(&answer, |done: &UndonePass| {
            format!("Undid the pass: {} restored, {} withdrawn.", count(done.restored, "lesson"), done.withdrawn)
        })
    }

    async fn propose(&mut self, root: &Path) -> ApiResult<u8> {
        let proposal: TidyProposal = typed(&self.context.client()?.post("tidy/proposal", &self.request).await?)?;
        let diff = agents_md::diff(root, &proposal.lines)?;
        let out = &mut self.context.out;
        match diff {
            _ if out.is_json() => out.json(&serde_json::json!({"diff": diff}))?,
            Some(diff) => out.verbatim(&diff),
            None => out.note("No pass has proposed a lesson that AGENTS.md lacks."),
        }
        Ok(0)
    }
}

/// Keeps a plan that was paid for, so that the user can edit it and apply exactly what was shown.
fn save(plan: &TidyPlan) -> std::io::Result<PathBuf> {
    let mut file = tempfile::Builder::new().prefix("folklore-plan-").suffix(".json").tempfile()?;
    file.write_all(&serde_json::to_vec_pretty(plan)?)?;
    Ok(file.keep()?.1)
}
