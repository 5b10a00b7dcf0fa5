//! `folklore teach`: store a rule, a lesson with trigger phrases or a lesson given as JSON, or answer a request for a lesson.

use clap::Args;
use folklore_api::{
    ApiError, ApiResult, BankLabel, DEFAULT_PROJECT, LessonPage, LessonQuery, SHELL_AGENT, SupersedeEffect,
    SupersedeResponse, WhyRequest, WhyResponse, dropped_code_points, spelling_warning,
};
use folklore_api_server::MAX_TEACH_BYTES;
use folklore_banks::local_bank;
use folklore_client::typed;
use folklore_config::team_bank;
use folklore_fixes::tags::{ALL_PROJECTS, PRIVATE_TAG, PROJECT_PREFIX, RISKY_TAG, TEMPORARY};
use folklore_ingest::title;
use folklore_os::dirs;
use folklore_protocol::{MAX_TAGS, MAX_TASK_BYTES, State as LessonState};
use folklore_recall::{OptionNames, teach_guidance};
use folklore_store::{
    lesson_class::LessonMark,
    run::{clean, one_line, shorten},
};
use folklore_workspace::{Project, touched::pattern_from_root};
use serde_json::{Map, Value, json};

use super::{
    Context,
    input::{project, read_text, unfenced},
    installed, prompt,
    words::{in_bank, len, removed, replaced, short_id, with_lines},
};

/// A briefing has room for only one or two rules of this length.
const LONG_RULE_CHARS: usize = 600;
/// The tags that a lesson about a project may get besides its own.
const DERIVED_TAGS: usize = 4;
/// What coding agents set in their shells. A rule that is taught there is not the user's own.
const AGENT_VARIABLES: [&str; 7] =
    ["AI_AGENT", "CLAUDECODE", "CODEX_THREAD_ID", "CODEX_SANDBOX", "CURSOR_AGENT", "GEMINI_CLI", "OPENCODE"];

#[derive(Debug, Args)]
#[command(
    after_help = r#"A lesson in JSON has "kind" (strategy, pitfall, contrast or procedure), "title" and "content", and may have "when", "applies_when", "not_when", "task", "domain" and "tags"."#
)]
pub(super) struct TeachArgs {
    /// A standing instruction, which this project's agents get when a conversation starts, or with --when or --decision
    /// a lesson [default: read a lesson in JSON from stdin]
    text: Vec<String>,
    /// Give the lesson to an agent when PHRASE occurs word for word in a prompt, a command or an output. Repeatable
    #[arg(long, value_name = "PHRASE", allow_hyphen_values = true)]
    when: Vec<String>,
    /// The lesson records a decision. Agents get it for its phrases or a matching task, and not in every briefing
    #[arg(long, conflicts_with = "episode")]
    decision: bool,
    /// The lesson's project: a path, a git remote, or a name as in 'folklore list' [default: the current directory's]
    #[arg(long, value_name = "PROJECT", requires = "text", conflicts_with = "episode")]
    project: Option<String>,
    /// The lesson holds only for these files, such as 'web/**'. Agents get it when they first read or edit one.
    /// Repeatable
    #[arg(long = "path", value_name = "GLOB")]
    paths: Vec<String>,
    /// The lesson holds only on this system: linux, macos or windows. 'any' lifts the limit of a replaced lesson
    #[arg(long, value_name = "NAME")]
    os: Option<String>,
    /// The lesson holds only where a project uses this package, as in 'pypi:httpx >=0.28', 'npm:zod 4' or 'cargo:rand'.
    /// 'any' lifts the limit of a replaced lesson
    #[arg(long)]
    package: Option<String>,
    /// The lesson holds in all of the team's repositories
    #[arg(long, conflicts_with = "all_projects")]
    team: bool,
    /// The lesson holds in every project
    #[arg(long, requires = "text", conflicts_with_all = ["project", "episode"])]
    all_projects: bool,
    /// Name or id of the bank that gets the lesson [default: the project's team; else for a standing instruction the
    /// bank of the installed hooks; else the default bank]
    #[arg(long, value_name = "BANK")]
    bank: Option<String>,
    /// Id or id prefix of a lesson that this one replaces, whoever taught it. Repeatable, or with commas. Without
    /// --bank, the new lesson goes to its bank
    #[arg(long, value_name = "ID")]
    supersedes: Vec<String>,
    /// Id or id prefix of a lesson that says the same. That one is confirmed, and this text is not kept
    #[arg(long, value_name = "ID", conflicts_with_all = ["supersedes", "episode"])]
    same_as: Option<String>,
    /// Answer the request for a lesson that named this episode. The text or stdin says when the lesson applies and what
    /// to do. The lesson goes to that conversation's bank
    #[arg(long, value_name = "ID")]
    episode: Option<String>,
    /// The lesson holds only for now, like a test that fails on main. Agents get it for 14 days
    #[arg(long)]
    temporary: bool,
    /// The advice can do harm, so agents get it only after 'folklore approve'
    #[arg(long)]
    risky: bool,
    /// The lesson is about you and not the project, so it stays on this node and is never shared
    #[arg(long)]
    personal: bool,
}

impl TeachArgs {
    pub(super) fn reads_stdin(&self) -> bool {
        self.text.is_empty()
    }

    /// Whether a known lesson is named, which then decides the bank.
    fn names_lesson(&self) -> bool {
        !self.supersedes.is_empty() || self.same_as.is_some()
    }
}

pub(super) fn is_agents_shell() -> bool {
    AGENT_VARIABLES.iter().any(|name| std::env::var_os(name).is_some())
}

pub(super) async fn run(args: TeachArgs, context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    if args.bank.is_none() {
        super::team::warn_of_drift(context);
    }
    let mut text = args.text.join(" ");
    if args.reads_stdin() {
        if args.episode.is_none() && prompt::is_interactive(context) {
            context.out.note("Reading a lesson in JSON from stdin. To teach plain text, run: folklore teach \"TEXT\"");
        }
        text = read_text(&mut context.input, MAX_TEACH_BYTES, "the lesson")?;
    } else if args.episode.is_none() && !text.trim_start().starts_with("{\"") {
        return teach_rule(text.trim(), args, context).await;
    }
    let mut lesson = request(&text, args)?;
    warn_if_cleaned(&text, &lesson, context);
    if !["bank", "supersedes", "same_as", "episode"].iter().any(|field| lesson.contains_key(*field)) {
        add_team(&mut lesson, context)?;
    }
    let answer = client.post("teach", &lesson).await?;
    context.show(&answer, |response| outcome(response, str::to_owned))
}

/// Names the invisible characters that were removed to make `text` readable as JSON.
fn warn_if_cleaned(text: &str, request: &Map<String, Value>, context: &mut Context) {
    let sent = dropped_code_points([json!(request).to_string().as_str()]);
    let mut cleaned = dropped_code_points([text]);
    cleaned.retain(|code_point| !sent.contains(code_point));
    if let Some(warning) = spelling_warning(&cleaned) {
        context.out.note(&warning);
    }
}

/// Sends a lesson in JSON that is taught in a team's checkout to that team, as a lesson about the project. One that
/// names another project is not the team's.
fn add_team(lesson: &mut Map<String, Value>, context: &Context) -> ApiResult<()> {
    let Some(bank) = super::team::current_bank(context).filter(|_| !lesson.contains_key("project")) else {
        return Ok(());
    };
    let here = project(".")?;
    let own = folklore_workspace::project::tags(&here.name, &here.aliases);
    let tags = lesson.get("tags").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
    let projects: Vec<_> = tags.filter(|tag| tag.starts_with(PROJECT_PREFIX)).map(str::to_owned).collect();
    if !projects.is_empty() && !projects.iter().any(|tag| own.contains(tag)) {
        return Ok(());
    }
    lesson.insert("bank".into(), bank.into());
    let is_scope = |tag: &Value| tag.as_str().is_some_and(|tag| tag.starts_with(PROJECT_PREFIX) || tag == ALL_PROJECTS);
    if let Value::Array(tags) = lesson.entry("tags").or_insert(json!([]))
        && !tags.iter().any(is_scope)
        && tags.len() < MAX_TAGS - DERIVED_TAGS
    {
        tags.push(here.tag().into());
        if !tags.contains(&json!(LessonMark::Instruction.tag())) {
            tags.push(LessonMark::Fact.tag().into());
        }
    }
    Ok(())
}

/// Teaches plain text: a rule, or with phrases a lesson.
async fn teach_rule(text: &str, mut args: TeachArgs, context: &mut Context) -> ApiResult<u8> {
    if text.is_empty() {
        return Err(ApiError::bad_request("the lesson is empty: say what agents should do"));
    }
    // The invitation tells agents to teach with phrases, and an agent's shell rarely has a terminal.
    let has_phrases = !args.when.is_empty() || args.decision;
    let is_typed = prompt::is_interactive(context) && !is_agents_shell();
    let is_by_person = is_typed || (has_phrases && is_publishing_script(&args, context).await?);
    let named = match &args.project {
        Some(name) => Some(known_project(name, context).await?),
        None if args.all_projects => None,
        None => Some(project(".")?).filter(|it| !is_outside_projects(it)),
    };
    if args.bank.is_none() && named.as_ref().is_some_and(|project| project.opted_out) {
        if context.remote()?.is_some() || args.names_lesson() {
            return Err(ApiError::refused("the project has a .folklore-ignore: name the lesson's bank with --bank"));
        }
        args.bank = Some(local_bank::SELECTOR.into());
    } else if args.bank.is_none() && !args.names_lesson() && context.remote()?.is_none() {
        let home = context.data()?;
        let team = named.as_ref().and_then(|project| team_bank(&home, project));
        // The current directory's hooks may share with people who have no part in another project.
        let is_here = named.as_ref().map(|it| &it.name) == Some(&project(".")?.name);
        let hooks = installed::hooks_bank(&home).map(|bank| if is_here { bank } else { local_bank::SELECTOR.into() });
        args.bank = team.or(hooks);
    }
    if has_phrases {
        return teach_lesson(text, named, is_by_person, args, context).await;
    }
    let mut tags = vec![LessonMark::Instruction.tag().to_owned()];
    match &named {
        Some(project) => tags.extend(source_tags(project, &args)),
        // A replacement that is typed outside any project keeps the old lesson's projects.
        None if !args.supersedes.is_empty() && !args.all_projects => {}
        None => tags.push(ALL_PROJECTS.to_owned()),
    }
    let rule = json!({
        "kind": "strategy",
        "title": title(text),
        "content": text,
        "task": shorten(&one_line(text), MAX_TASK_BYTES),
        "tags": tags,
    });
    let stated = stated_project(named.as_ref(), &args);
    let mut lesson = request(&rule.to_string(), args)?;
    lesson.extend(stated);
    if is_agents_shell() {
        lesson.entry("evidence").or_insert(json!({"agent": SHELL_AGENT}));
    }
    let note = |response: &SupersedeResponse| {
        let scope = projects_in_words(response, named.as_ref());
        let is_replaced = response.all_superseded().any(|old| old.effect == SupersedeEffect::Withdrawn);
        match &named {
            Some(project) if project.opted_out => {
                format!("agents do not get it while project {} has a .folklore-ignore", project.name)
            }
            _ if text.chars().count() > LONG_RULE_CHARS => {
                format!("for {scope}; it may not fit the briefing, so shorten it")
            }
            _ if is_replaced => format!("new conversations get it instead, in {scope}"),
            _ if response.superseded.is_some() => format!("for {scope}"),
            _ => format!("new conversations in {scope} get it"),
        }
    };
    let shown = |response: &SupersedeResponse| {
        let is_given = response.held.is_none() && response.taught.state == Some(LessonState::Trusted);
        let fits = !response.rules_left_out.contains(&response.taught.id);
        // The line about a scope says who gets the rule.
        let has_note = is_given && fits && response.scope.is_none();
        with_lines(outcome(response, |id| short_id(id).to_owned()), has_note.then(|| format!("  {}", note(response))))
    };
    context.post("teach", &lesson, shown).await
}

/// Whether a script that is no known agent's has named a public bank. No invitation tells an agent to do that.
async fn is_publishing_script(args: &TeachArgs, context: &Context) -> ApiResult<bool> {
    let Some(name) = args.bank.as_ref().filter(|_| !is_agents_shell()) else { return Ok(false) };
    // A token may teach without the right to list banks.
    let Ok(banks) = context.client()?.get("banks").await else { return Ok(false) };
    let banks: folklore_api::BankListResponse = folklore_client::typed(&banks)?;
    Ok(banks.banks.iter().any(|bank| bank.public && (bank.name == *name || bank.id.starts_with(name))))
}

/// The field that tells the daemon that a replacement's project was named, and is not just the current directory's.
fn stated_project(project: Option<&Project>, args: &TeachArgs) -> Option<(String, Value)> {
    let project = project.filter(|_| args.project.is_some() && !args.supersedes.is_empty())?;
    Some(("project".to_owned(), project.name.clone().into()))
}

/// A replacement belongs where the old lesson did, which need not be the `requested` project.
fn projects_in_words(response: &SupersedeResponse, requested: Option<&Project>) -> String {
    let requested = || Vec::from_iter(requested.map(|project| project.name.clone()));
    match &response.projects.clone().unwrap_or_else(requested)[..] {
        [] => "any project".to_owned(),
        [only] => format!("project {only}"),
        several => format!("projects {}", several.join(" and ")),
    }
}

/// The tags that record where a lesson comes from, so that no later command shares it with the wrong readers.
fn source_tags(project: &Project, args: &TeachArgs) -> Vec<String> {
    let mut tags = project.source_tags();
    if project.opted_out && args.bank.as_deref().map(local_bank::disambiguate) == Some(local_bank::SELECTOR) {
        tags.push(PRIVATE_TAG.into());
    }
    tags
}

async fn teach_lesson(
    text: &str,
    project: Option<Project>,
    is_by_person: bool,
    args: TeachArgs,
    context: &mut Context,
) -> ApiResult<u8> {
    let mut tags = project.as_ref().map(|project| source_tags(project, &args)).unwrap_or_default();
    if args.all_projects && !args.supersedes.is_empty() {
        tags.push(ALL_PROJECTS.to_owned());
    }
    let mut lesson = json!({"content": text, "tags": tags});
    if !is_by_person {
        lesson["evidence"] = json!({"agent": SHELL_AGENT});
    }
    let stated = stated_project(project.as_ref(), &args);
    let mut lesson = request(&lesson.to_string(), args)?;
    lesson.extend(stated);
    let shown = |response: &SupersedeResponse| {
        let scope = match &project {
            Some(project) if project.opted_out => {
                format!("agents do not get it while project {} has a .folklore-ignore", project.name)
            }
            _ => format!("for {}", projects_in_words(response, project.as_ref())),
        };
        let text = outcome(response, |id| short_id(id).to_owned());
        match text.split_once('\n') {
            Some((first, rest)) => format!("{first}\n  {scope}\n{rest}"),
            None => format!("{text}\n  {scope}"),
        }
    };
    context.post("teach", &lesson, shown).await
}

/// Completes a name as `list` prints it. A rule under a name that no checkout has would reach no agent.
async fn known_project(text: &str, context: &Context) -> ApiResult<Project> {
    let named = project(text)?;
    let is_full_name = named.name.split_once('/').is_some_and(|(host, _)| host.contains('.'));
    if named.root.is_absolute() || is_full_name {
        return Ok(named);
    }
    let query = LessonQuery { project: Some(text.to_owned()), limit: 1, ..LessonQuery::default() };
    let mut names = typed::<LessonPage>(&context.client()?.post("lessons", &query).await?)?.projects;
    names.retain(|name| format!("/{name}").ends_with(&format!("/{}", text.to_lowercase())));
    match &names[..] {
        [name] => Ok(Project { name: name.clone(), ..named }),
        [] if text == DEFAULT_PROJECT || has_conversation(text, context).await => Ok(named),
        _ => Err(ApiError::not_found(format!(
            "'{text}' does not name one known project: give its folder, such as ./{text}, or its git remote"
        ))),
    }
}

/// A gateway's project has no checkout, and may have no lesson yet. False if the caller may not read conversations.
async fn has_conversation(project: &str, context: &Context) -> bool {
    let request = WhyRequest { conversation: None, project: Some(project.to_owned()) };
    let response = async { typed::<WhyResponse>(&context.client()?.post("hook/why", &request).await?) };
    response.await.is_ok_and(|response| response.conversation.is_some())
}

/// Whether a folder is the user's home or a root, where a rule is not meant for that folder alone.
fn is_outside_projects(project: &Project) -> bool {
    let home = dirs::home().and_then(|home| dirs::canonicalize(home).ok());
    project.root.parent().is_none() || Some(&project.root) == home.as_ref()
}

/// Builds the request. The daemon validates the fields, because it may be newer than this client.
fn request(text: &str, args: TeachArgs) -> ApiResult<Map<String, Value>> {
    let wrong = |why: String| {
        ApiError::bad_request(format!("expected a lesson as a JSON object on stdin, or text as an argument: {why}"))
    };
    if text.trim().is_empty() {
        return Err(wrong("it is empty".into()));
    }
    let mut lesson: Map<String, Value> = match folklore_formats::json::read(text.as_bytes()) {
        Ok(lesson) => lesson,
        Err(_) if args.episode.is_some() => Map::from_iter([("content".to_owned(), text.into())]),
        // Cleaning is the last resort, because the daemon cannot report the characters that it removes.
        Err(_) => folklore_formats::json::read(unfenced(text).as_bytes())
            .or_else(|_| folklore_formats::json::read(unfenced(&clean(text)).as_bytes()))
            .map_err(|error| wrong(error.to_string()))?,
    };
    for (_, tag) in [(args.temporary, TEMPORARY), (args.risky, RISKY_TAG)].into_iter().filter(|(is_set, _)| *is_set) {
        let tags = lesson.entry("tags").or_insert(Value::Array(Vec::new()));
        tags.as_array_mut().into_iter().for_each(|tags| tags.push(tag.into()));
    }
    let supersedes = (!args.supersedes.is_empty()).then(|| args.supersedes.join(","));
    for (field, flag) in
        [("bank", args.bank), ("supersedes", supersedes), ("same_as", args.same_as), ("episode", args.episode)]
    {
        lesson.extend(flag.map(|value| (field.to_owned(), Value::String(value))));
    }
    if !args.when.is_empty() {
        let mut phrases = match lesson.remove("when") {
            Some(Value::Array(phrases)) => phrases,
            Some(Value::Null) | None => Vec::new(),
            Some(phrase) => vec![phrase],
        };
        phrases.extend(args.when.into_iter().map(Value::String));
        lesson.insert("when".into(), phrases.into());
    }
    if args.decision {
        lesson.insert("decision".into(), true.into());
    }
    if !args.paths.is_empty() {
        let here = project(".")?;
        let folder = std::env::current_dir().unwrap_or_else(|_| here.root.clone());
        lesson.insert("paths".into(), args.paths.iter().map(|it| pattern_from_root(&here, &folder, it)).collect());
    }
    if let Some(os) = args.os {
        lesson.insert("os".into(), os.into());
    }
    if let Some(package) = args.package {
        lesson.insert("package".into(), package.into());
    }
    if args.team {
        lesson.insert("team".into(), true.into());
    }
    if args.personal {
        lesson.insert("personal".into(), true.into());
    }
    Ok(lesson)
}

fn outcome(response: &SupersedeResponse, show_id: fn(&str) -> String) -> String {
    let id = show_id(&response.taught.id);
    let first = match (&response.taught.merged_into, response.taught.new) {
        (Some(known), _) if response.confirmed => format!("confirmed {}, which says the same", show_id(known)),
        (Some(known), _) if response.echo => format!("known already: {}", show_id(known)),
        (Some(other), _) => format!("{id} says almost the same as {}: added to that one", show_id(other)),
        (None, true) => format!("learned {id}"),
        (None, false) => format!("known already: {id}"),
    };
    first + &consequences(response)
}

/// The lines that follow a stored lesson's id: its bank, what keeps it from agents, and what it replaced.
pub(super) fn consequences(response: &SupersedeResponse) -> String {
    let options = OptionNames { supersedes: "--supersedes", same_as: "--same-as" };
    let guidance = teach_guidance(response, &options).into_iter().map(|line| format!("  {line}"));
    let superseded = response.all_superseded();
    let SupersedeResponse { taught: response, bank, bank_name, warning, held, .. } = response;
    let label =
        bank.clone().zip(bank_name.clone()).map(|(bank, bank_name)| BankLabel { bank, bank_name, shard_of: None });
    let mut text = in_bank(label.as_ref());
    let hidden = match response.state {
        Some(LessonState::Withdrawn) => {
            Some("it stays withdrawn in this bank and will not be recalled: see 'folklore show' for who withdrew it")
        }
        Some(LessonState::Quarantined) => {
            Some("it is quarantined and will not be recalled: see 'folklore show --why' for the reason")
        }
        Some(LessonState::Trusted | LessonState::Unproven | LessonState::Disputed) | None => None,
    };
    text.extend(hidden.map(|line| format!("\n  {line}")));
    text.extend(warning.iter().map(|warning| format!("\n  warning: {warning}")));
    let id = short_id(response.merged_into.as_ref().unwrap_or(&response.id));
    text.extend(
        held.iter()
            .map(|danger| format!("\n  pending review: it {danger}; agents get it after 'folklore approve {id}'")),
    );
    text.extend(superseded.map(|old| format!("\n  the old lesson {} {}", old.id, old.outcome())));
    let merged = replaced(&response.replaced, len(&response.replaced));
    with_lines(text, merged.into_iter().chain(removed(&response.redacted)).chain(guidance))
}
