//! `folklore why`: explain what a run or conversation was given and asked, and what it taught.

mod precedents;
mod run;
mod versions;

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use folklore_api::{
    ApiError, ApiResult, Check, ConversationReport, ErrorReport, GivenLesson, GivenState, LessonInBank, LessonName,
    LessonTrail, PrecedentCase, Reason, RequestReport, RunReport, SetAsideLesson, SetAsideReason, WhyRequest,
    WhyResponse,
};
use folklore_client::typed;
use folklore_fixes::lesson_text::HIDDEN_ERROR;
use folklore_privacy::RunKind;
use folklore_protocol::State as LessonState;
use folklore_run_log::episodes::MAX_REQUESTS;
use folklore_workspace::{Project, project::OPT_OUT_FILE};
use serde::Serialize;

use super::{
    Context, doctor, show, trail,
    words::{count, indent, short_hash, short_id, table, with_lines},
};

const IN_CONTROL_GROUP: &str = "No lesson was added to its prompt, because it is in the control group.";
const NOTHING_GIVEN: &str = "No lesson was added to its prompt.";
const HIDDEN_EXCEPTION: &str = "Without a message, all errors of a tool look alike. The OpenAI Agents SDK hides \
    exceptions: return the message from the tool, or set failure_error_function.";

#[derive(Debug, Args)]
pub(super) struct WhyArgs {
    /// A run's name, as in the header Folklore-Run or in 'runs --all', the start of a conversation's id or session
    /// id, or a case's id [default: this project's latest conversation, or without hooks the latest run]
    #[arg(value_name = "RUN")]
    conversation: Option<String>,
    /// Explain the latest conversation of any project
    #[arg(long, conflicts_with = "conversation")]
    any_project: bool,
}

#[derive(Serialize)]
struct Report {
    /// The project of the working directory, if the conversation was looked for there.
    project: Option<String>,
    /// Whether that project has turned hooks off.
    opted_out: bool,
    /// The state of each client's hooks, as in `doctor`. Null for a remote daemon.
    hooks: Option<Vec<Check>>,
    conversation: Option<ConversationReport>,
    /// What became of that conversation, or of a run of `begin` and `end`.
    run: Option<RunReport>,
    /// The id of the latest run, if it was not shown because the user works with hooks.
    #[serde(skip_serializing_if = "Option::is_none")]
    latest_run: Option<String>,
    /// The case for precedents that was asked about.
    #[serde(skip_serializing_if = "Option::is_none")]
    case: Option<PrecedentCase>,
    /// Whether the home has settings for a gateway.
    #[serde(skip)]
    has_gateway: bool,
    /// The ids of the withdrawn ones among its lessons.
    #[serde(skip)]
    withdrawn: BTreeSet<String>,
    /// By lesson id, what the checkout now lacks of the names in the given lessons.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    outdated: BTreeMap<String, String>,
    /// The trails of the lessons that it was given, was denied or gave rise to.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    trails: Trails,
    /// What the checkout now has of the packages that its lessons are for.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    packages: versions::Versions,
}

/// By lesson id.
type Trails = BTreeMap<String, LessonTrail>;

pub(super) async fn run(WhyArgs { conversation, any_project }: WhyArgs, context: &mut Context) -> ApiResult<u8> {
    let here = || std::env::current_dir().map_err(|error| ApiError::failed(format!("no working directory: {error}")));
    let project = (conversation.is_none() && !any_project).then(here).transpose()?.map(|dir| Project::of(&dir));
    let request = WhyRequest { conversation, project: project.as_ref().map(|project| project.name.clone()) };
    let client = context.client()?;
    let mut response: WhyResponse = typed(&client.post("hook/why", &request).await?)?;
    let hooks = if context.remote()?.is_none() { Some(doctor::hooks::check(&context.data()?).await) } else { None };
    let opted_out = project.is_some_and(|project| project.opted_out);
    let has_gateway = context.has_gateway()?;
    let has_hooks = hooks.as_ref().is_some_and(|checks| !checks.is_empty());
    if (has_gateway || !has_hooks) && !opted_out && response.latest_run.is_some() {
        let latest = WhyRequest { conversation: response.latest_run, project: None };
        response = typed(&client.post("hook/why", &latest).await?)?;
    }
    let WhyResponse { conversation, run, latest_run, case } = response;
    let given = conversation.iter().flat_map(|it| &it.given).map(|it| (it.lesson.id.clone(), it.bank.clone()));
    let mut lessons = show::fetch(given.collect(), context).await?;
    let outdated = show::warnings(&lessons, context);
    let others = conversation.iter().flat_map(|it| it.withheld.iter().chain(&it.learned));
    let others = others.chain(run.iter().flat_map(|it| it.given.iter().chain(&it.withheld).chain(&it.learned)));
    let others = others.map(|it| (it.lesson.id.clone(), Some(it.bank.clone())));
    lessons.extend(show::fetch(others.collect(), context).await?);
    let packages = conversation.as_ref().map(|it| versions::find(it, &lessons)).unwrap_or_default();
    let withdrawn = lessons.iter().filter(|it| it.standing.state == LessonState::Withdrawn);
    let withdrawn = withdrawn.map(|it| it.lesson.id.clone()).collect();
    let trails = lessons.into_iter().filter_map(|it| Some((it.lesson.id, it.trail?))).collect();
    let project = request.project;
    let report = Report {
        project,
        opted_out,
        hooks,
        conversation,
        run,
        latest_run,
        case,
        has_gateway,
        withdrawn,
        outdated,
        trails,
        packages,
    };
    context.show_own(&report, text)
}

fn text(report: &Report) -> String {
    if let Some(case) = &report.case {
        return precedents::case(case);
    }
    let mut parts = match (&report.conversation, &report.run) {
        (Some(found), _) => conversation(found, report),
        (None, Some(run)) => recorded_run(run, report),
        (None, None) if report.has_gateway && report.hooks.as_ref().is_some_and(Vec::is_empty) => {
            let advice = "Run 'folklore gateway', and give your agents its base URL. 'folklore doctor' shows whether \
                their calls arrive.";
            return format!("No run is on record.\n\n{advice}");
        }
        (None, None) => {
            let project = report.project.as_ref().map_or_else(String::new, |name| format!(" in {name}"));
            vec![format!("No conversation{project} is on record.")]
        }
    };
    if !report.outdated.is_empty() {
        let lines = report.outdated.iter().map(|(id, warning)| format!("  {} {warning}", short_id(id)));
        parts.push(with_lines("May be outdated".to_owned(), lines));
    }
    if !report.packages.is_empty() {
        parts.push(section("Package versions now", &versions::text(&report.packages)));
    }
    let broken = report.hooks.iter().flatten().filter(|check| !check.ok);
    parts.extend(broken.map(|check| format!("Trouble with {}: {}", check.name, check.detail)));
    if report.opted_out {
        parts.push(format!(
            "Hooks record nothing here, because this folder or one above it has a {OPT_OUT_FILE}. Delete that file to opt in."
        ));
    } else if report.conversation.is_none() && report.run.is_none() {
        parts.push(no_events(report.hooks.as_deref()));
    }
    parts.extend(
        report.latest_run.as_ref().map(|id| format!("For the latest run of your own agents: folklore why {id}")),
    );
    parts.join("\n\n")
}

fn no_events(hooks: Option<&[Check]>) -> String {
    let state = match hooks {
        Some([]) => {
            "No client's settings have hooks for this data directory. For a coding agent, run 'folklore install \
             CLIENT', and restart the client.\n\
             For your own agents, run 'folklore fleet init' and 'folklore gateway'."
        }
        _ => "Restart the client if it was running during 'folklore install', and send a prompt from this folder.",
    };
    let working = hooks.into_iter().flatten().filter(|check| check.ok);
    let lines = working.map(|check| format!("  {}: {}", check.name, check.detail));
    with_lines(state.to_owned(), lines) + "\n'folklore why --any-project' looks beyond this project."
}

fn section(title: &str, body: &str) -> String {
    format!("{title}\n{}", indent(body, "  "))
}

fn names(lessons: &[LessonInBank], whole: &Report) -> Vec<String> {
    let line = |LessonInBank { lesson, .. }: &LessonInBank| {
        name(lesson) + if whole.withdrawn.contains(&lesson.id) { " (withdrawn since)" } else { "" }
    };
    lessons.iter().map(line).collect()
}

fn recorded_run(run: &RunReport, whole: &Report) -> Vec<String> {
    let given = match run.given.as_slice() {
        [] if run.summary.control => IN_CONTROL_GROUP.to_owned(),
        [] => NOTHING_GIVEN.to_owned(),
        given => names(given, whole).join("\n"),
    };
    let mut parts = vec![run::head(run, None), section("Added to the prompt", &given)];
    parts.extend(examples(run));
    if !run.withheld.is_empty() {
        parts.push(section("Withheld", &withheld(&run.withheld, whole)));
    }
    parts.extend(learning(run, whole));
    if !whole.trails.is_empty() {
        parts.push(section("Results at all sites", &records(&whole.trails)));
    }
    if !run.set_aside.is_empty() {
        let rows: Vec<String> = run.set_aside.iter().map(set_aside).collect();
        parts.push(section("Set aside", &rows.join("\n")));
    }
    parts
}

fn examples(run: &RunReport) -> Vec<String> {
    let line = |example: &LessonName| {
        let title = if example.title.is_empty() { "(not stored on this node)" } else { &example.title };
        format!("{} {title}", short_id(&example.id))
    };
    let mut sections = Vec::from_iter(precedents::given(run));
    for (title, examples) in
        [("Examples added to the prompt", &run.given_examples), ("Examples from its grade", &run.examples)]
    {
        if !examples.is_empty() {
            sections.push(section(title, &examples.iter().map(line).collect::<Vec<_>>().join("\n")));
        }
    }
    sections
}

fn learning(run: &RunReport, whole: &Report) -> Vec<String> {
    let mut parts = Vec::from_iter(run::feedback(run).map(|lines| section("Feedback", &lines)));
    parts.push(section("Model", &run::model(run)));
    parts.push(section("Learned", &run::learned(run, names(&run.learned, whole))));
    parts
}

fn head(report: &ConversationReport) -> String {
    let ConversationReport { id, agent, project, task, touched, steps, .. } = report;
    let (id, steps) = (short_hash(id), count((*steps).into(), "step"));
    let head = format!("Conversation {id} of {agent} in {project}: {steps}, the last at {touched}");
    let head = with_lines(head, (!task.is_empty()).then(|| format!("Task: {task}")));
    with_lines(head, report.outcome.map(|outcome| format!("Outcome: {outcome}")))
}

fn conversation(report: &ConversationReport, whole: &Report) -> Vec<String> {
    let gateway_run = whole.run.as_ref().filter(|_| RunKind::of_agent(&report.agent) == RunKind::Gateway);
    let head = match gateway_run {
        Some(run) => run::head(run, Some(&report.project)),
        None => with_lines(head(report), whole.run.iter().flat_map(run::cost)),
    };
    let mut parts = vec![head, section("Added to the prompt", &given(report))];
    parts.extend(whole.run.iter().flat_map(examples));
    if !report.withheld.is_empty() {
        parts.push(section("Withheld", &withheld(&report.withheld, whole)));
    }
    if let Some(run) = gateway_run {
        parts.extend(learning(run, whole));
    } else {
        parts.extend(whole.run.iter().filter_map(run::feedback).map(|lines| section("Feedback", &lines)));
        parts.extend(whole.run.iter().filter(|run| !run.jobs.is_empty()).map(|run| section("Model", &run::model(run))));
        let learned = whole.run.as_ref().map_or(&report.learned, |run| &run.learned);
        if !learned.is_empty() {
            parts.push(section("Learned", &names(learned, whole).join("\n")));
        }
    }
    if !whole.trails.is_empty() {
        parts.push(section("Results at all sites", &records(&whole.trails)));
    }
    let mut rows: Vec<String> = report.set_aside.iter().map(set_aside).collect();
    for it in &report.out_of_scope {
        let reason = SetAsideReason::OutOfScope;
        rows.push(set_aside(&SetAsideLesson {
            lesson: it.lesson.clone(),
            reason,
            detail: it.scope.clone(),
            folded: false,
            stopped: false,
        }));
    }
    if !rows.is_empty() {
        parts.push(section("Set aside", &rows.join("\n")));
    }
    if !report.rules_left_out.is_empty() {
        let mut lines: Vec<_> = report.rules_left_out.iter().map(name).collect();
        lines.push("Shorten or merge them, limit some with --path, or run 'folklore pin ID'.".to_owned());
        parts.push(section("Standing instructions that do not fit the briefing", &lines.join("\n")));
    }
    let teach = whole.run.as_ref().and_then(|run| run.teach.as_deref());
    match report.requests.as_slice() {
        [] if teach.is_some() => {}
        [] => parts.push(section("Asked", "The agent was not asked for a lesson.")),
        requests => parts.push(section("Asked", &table(requests.iter().map(request)))),
    }
    parts.push(section("Errors", &errors(report, teach)));
    parts
}

fn withheld(lessons: &[LessonInBank], whole: &Report) -> String {
    let explained = lessons.iter().zip(names(lessons, whole)).map(|(it, name)| {
        let cause = if whole.trails.get(&it.lesson.id).is_some_and(|trail| trail.stopped) {
            "It is disabled: no agent gets it, because it hurts. See its results below."
        } else {
            "It was left out to compare runs with and without it."
        };
        section(&name, cause)
    });
    explained.collect::<Vec<_>>().join("\n")
}

fn records(trails: &Trails) -> String {
    let lessons: Vec<_> = trails.iter().map(|(id, trail)| section(short_id(id), &trail::results(trail))).collect();
    lessons.join("\n") + "\n'folklore show ID' has a lesson's source, and each site's results."
}

fn set_aside(SetAsideLesson { lesson, reason, detail, folded, stopped }: &SetAsideLesson) -> String {
    let id = short_id(&lesson.id);
    let explanation = match reason {
        SetAsideReason::Expired => format!("It expired after {detail}. If it still holds, teach it again."),
        SetAsideReason::Replaced if !folded => format!("It was replaced by {}.", short_id(detail)),
        SetAsideReason::Replaced | SetAsideReason::Folded => format!(
            "Agents get {} in its place, which seems to repeat or correct it. 'folklore recall' still finds it.",
            short_id(detail)
        ),
        SetAsideReason::OutOfScope => format!("Its author limited it to {detail}."),
        SetAsideReason::MissingFile => format!("It needs {detail}, which is missing. It returns when that is back."),
        SetAsideReason::Loaded => "The client has loaded the same words from an instruction file.".to_owned(),
        SetAsideReason::Disputed if !stopped => {
            format!("It is disputed. If it is right, run 'folklore rate {id} helped'.")
        }
        SetAsideReason::Disputed | SetAsideReason::Stopped => format!(
            "It is disabled, so no agent gets it. {detail}\n\
             Correct it with 'folklore edit {id}', or add it to prompts anyway with 'folklore pin {id}'."
        ),
        SetAsideReason::Held => {
            format!("It is pending review, because it {detail}. Read it, then 'folklore approve {id}'.")
        }
        SetAsideReason::Untrusted => {
            format!("Its source in bank {detail} is not trusted here. See 'folklore show {id} --why'.")
        }
        SetAsideReason::Withdrawn => format!("It was withdrawn. See 'folklore show {id} --why'."),
        SetAsideReason::Quarantined => format!("It is quarantined. See 'folklore show {id} --why'."),
    };
    section(&name(lesson), &explanation)
}

fn given(report: &ConversationReport) -> String {
    let row = |GivenLesson { lesson, step, subagent, state, phrase, similar, .. }: &GivenLesson| {
        let when = step.map_or("briefing".to_owned(), |step| format!("step {step}"));
        let state = match state {
            GivenState::Injected => "injected",
            GivenState::Unrated => "injected, effect unknown",
            GivenState::Helped => "helped",
            GivenState::Hurt => "hurt",
            GivenState::Held => "not injected: pending review",
            GivenState::Disputed => "not injected: disputed",
        };
        let cause = match phrase {
            Some(phrase) => format!(" (by the phrase \"{phrase}\")"),
            None if *similar => " (by similarity)".to_owned(),
            None => String::new(),
        };
        vec![when + subagent.as_ref().map_or("", |_| " (subagent)"), state.to_owned(), name(lesson) + &cause]
    };
    let lessons = match report.given.as_slice() {
        [] if report.control => IN_CONTROL_GROUP.to_owned(),
        [] if !report.withheld.is_empty() => NOTHING_GIVEN.to_owned(),
        [] => {
            format!("{NOTHING_GIVEN} 'folklore recall --explain TEXT' shows how near each comes to a task or an error.")
        }
        given => table(given.iter().map(row)),
    };
    let has = |state| report.given.iter().any(|lesson| lesson.state == state);
    let late = count(report.late_replies as u64, "event");
    let notes = [
        has(GivenState::Held)
            .then(|| "Read a pending lesson in 'folklore review', then 'folklore approve ID'.".to_owned()),
        has(GivenState::Disputed).then(|| "If a disputed lesson is right, run 'folklore rate ID helped'.".to_owned()),
        (report.late_replies > 0)
            .then(|| format!("The agent got no reply to {late}: the daemon was starting or busy.")),
    ];
    with_lines(lessons, notes.into_iter().flatten())
}

fn request(RequestReport { episode, step, subject, reason, lesson }: &RequestReport) -> Vec<String> {
    let fate = match (reason, lesson) {
        (_, Some(lesson)) => format!("answered with {}", short_id(&lesson.id)),
        (Reason::Declined, _) => "declined by the learning model".to_owned(),
        (Reason::Undelivered, _) => "not delivered".to_owned(),
        _ => "unanswered".to_owned(),
    };
    vec![format!("step {step}"), format!("episode {episode}"), fate, subject.clone()]
}

/// Errors with the same reason share its explanation. `teach` is the command for an agent that cannot be asked.
fn errors(report: &ConversationReport, teach: Option<&str>) -> String {
    let mut groups = BTreeMap::<Reason, Vec<&ErrorReport>>::new();
    report.errors.iter().for_each(|error| groups.entry(error.reason).or_default().push(error));
    let mut parts = Vec::from_iter(groups.iter().map(|(reason, errors)| {
        let (explanation, remedy) = match teach {
            Some(teach) => (explain_unattended(*reason), format!("If you know the fix: {teach}")),
            None => {
                let (explanation, remedy) = explain(*reason);
                (explanation, remedy.to_owned())
            }
        };
        let is_needed = !remedy.is_empty() && errors.iter().any(|error| error.lesson.is_none());
        let lines = errors.iter().map(|it| error(it)).chain(is_needed.then_some(remedy));
        with_lines(explanation, lines.map(|line| indent(&line, "  ")))
    }));
    parts.extend(groups.is_empty().then(|| "No failure was seen.".to_owned()));
    if teach.is_some() && groups.is_empty() && report.steps > 0 {
        parts.push("A tool's error can go unseen unless its result begins with \"Error:\".".into());
    }
    if report.errors.iter().any(|it| it.error == HIDDEN_ERROR) {
        parts.push(HIDDEN_EXCEPTION.into());
    }
    if report.first_step > 1 {
        parts.push(format!("Steps before {} are no longer kept.", report.first_step));
    }
    if report.turn_open && teach.is_none() && !groups.is_empty() {
        parts.push("The turn has not ended. The extractor may still learn a simple fix when it does.".into());
    }
    parts.join("\n")
}

fn error(report: &ErrorReport) -> String {
    let times = if report.count > 1 { format!(" ({} times)", report.count) } else { String::new() };
    let next = match (&report.lesson, &report.episode) {
        (Some(lesson), _) => Some(format!("It has a lesson: {}", name(lesson))),
        (None, Some(episode)) => Some(format!("To write the lesson: folklore teach --episode {episode} TEXT")),
        (None, None) => None,
    };
    let details = Some(report.error.clone()).filter(|error| !error.is_empty()).into_iter().chain(next);
    with_lines(format!("step {}{times}: {}", report.step, report.action), details.map(|line| format!("  {line}")))
}

fn name(lesson: &LessonName) -> String {
    format!("{} {}", short_id(&lesson.id), if lesson.title.is_empty() { "(erased)" } else { &lesson.title })
}

/// What happened, without the words about shells and requests that fit only a coding agent.
fn explain_unattended(reason: Reason) -> String {
    match reason {
        Reason::Unattended | Reason::Unrecorded | Reason::FirstOccurrence | Reason::AskingOff => {
            "The agent got past it.".into()
        }
        Reason::Unresolved => "The agent was not seen to get past the error.".into(),
        Reason::BareRetry => "The error went away on a retry, and no call in between counts as its fix.".into(),
        _ => explain(reason).0,
    }
}

/// What happened, and what the user can do while the error has no lesson.
fn explain(reason: Reason) -> (String, &'static str) {
    const TEACH: &str = "If there is something to remember: folklore teach TEXT";
    const AUTHOR: &str = "The learning model can write such lessons; 'folklore jobs' shows whether a job is queued.";
    let (explanation, remedy) = match reason {
        Reason::Answered => ("A lesson was written.", ""),
        Reason::Unanswered => (
            "The agent was asked and did not answer.",
            "The agent may have seen nothing reusable. If it never answers, install without --no-mcp.",
        ),
        Reason::Undelivered => ("The request did not reach the agent in time.", AUTHOR),
        Reason::Declined => ("The learning model found nothing reusable.", TEACH),
        Reason::Known => (
            "The error already had a lesson.",
            "That lesson no longer applies. To write a new one: folklore teach TEXT",
        ),
        Reason::RequestLimit => {
            return (
                format!("The agent was not asked, because a conversation gets only {MAX_REQUESTS} requests."),
                AUTHOR,
            );
        }
        Reason::OtherRequest => {
            ("The agent was not asked, because that step's request was about another error.", AUTHOR)
        }
        Reason::AskingOff => (
            "The agent was not asked, because hooks.ask is off.",
            "Turn it on in folklore.toml, and restart the daemon.",
        ),
        Reason::Unattended => ("The agent was not asked, because it cannot answer requests.", AUTHOR),
        Reason::BackingOff => {
            ("The agent was not asked, because earlier requests brought no lesson. The next is delayed.", TEACH)
        }
        Reason::FirstOccurrence => (
            "The agent was not asked, because the error was new to the project and took an edit or many steps to fix.",
            "The next agent that meets this error is asked for a lesson. To teach it now: folklore teach TEXT",
        ),
        Reason::Unrecorded => ("The agent got past it, but no decision is on record.", TEACH),
        Reason::Unresolved => (
            "The agent was not seen to get past the error. A pipe or a script may have hidden the result.",
            "If you know the fix: folklore teach TEXT",
        ),
        Reason::BareRetry => ("The error went away on a retry, with nothing changed.", TEACH),
        Reason::OwnBug => ("An edit cured it, so it counts as the task's own bug.", TEACH),
        Reason::FailedCheck => ("A failing test counts as the task's own work.", TEACH),
        Reason::Slip => ("It counts as a slip, such as a typing error or a wrong path.", TEACH),
        Reason::NoCause => ("The output names no cause by which a lesson could be found again.", TEACH),
    };
    (explanation.to_owned(), remedy)
}
