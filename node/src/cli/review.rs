//! `folklore review`, and the decisions on its lessons: `approve`, `endorse` and `dispute`.

use clap::Args;
use folklore_api::{
    ApiResult, ConflictKind, DisputeRequest, DisputeResponse, EXCEPTION_FINDING, EndorseRequest, MAX_LIST_LIMIT,
    RETRYING_FINDING, ReviewItem, ReviewQueue, ReviewRequest, SUSPENDED_FINDING, SiteBacklog, Span, short_id,
};
use folklore_client::typed;
use folklore_recall::{Approval, ApproveRequest};

use super::{
    Context, rate, share,
    words::{bank_label, count, indent, with_lines},
};

#[derive(Debug, Args)]
pub(super) struct ReviewArgs {
    /// Name or id of a bank [default: all]
    #[arg(long)]
    bank: Option<String>,
    /// Only the lessons of the agent with this name
    #[arg(long, value_name = "NAME")]
    agent: Option<String>,
    /// Also list approved lessons, and those that a moderator at another node has to review
    #[arg(long)]
    all: bool,
    /// Maximum number of lessons [default: 50]
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
    /// Number of lessons to skip
    #[arg(long, value_name = "N", default_value_t = 0)]
    offset: usize,
}

#[derive(Debug, Args)]
pub(super) struct ApproveArgs {
    /// The proposal, the lesson that is pending review, or the disabled routine; without it, the same as 'review --all'
    id: Option<String>,
    /// Hold the lesson again
    #[arg(long, requires = "id")]
    revoke: bool,
    /// Decide for this node only, even as a moderator of the lesson's bank. With --revoke, it declines another site's
    /// routine
    #[arg(long, requires = "id")]
    local: bool,
    /// Only try a disabled routine again, and approve nothing
    #[arg(long, requires = "id", conflicts_with_all = ["revoke", "local"])]
    retry: bool,
}

#[derive(Debug, Args)]
pub(super) struct LessonArgs {
    /// Lesson id or prefix
    id: String,
    /// Name or id of the bank, if several hold the lesson
    #[arg(long)]
    bank: Option<String>,
}

#[derive(Debug, Args)]
pub(super) struct DisputeArgs {
    #[command(flatten)]
    lesson: LessonArgs,
    /// What is wrong with it
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

pub(super) async fn run(args: ReviewArgs, context: &mut Context) -> ApiResult<u8> {
    let ReviewArgs { bank, agent, all, limit, offset } = args;
    context.post("review", &ReviewRequest { bank, agent, all, limit, offset, allow_partial: false }, queue).await
}

pub(super) async fn approve(args: ApproveArgs, context: &mut Context) -> ApiResult<u8> {
    let ApproveArgs { id, revoke, local, retry } = args;
    let Some(id) = id else {
        return run(ReviewArgs { bank: None, agent: None, all: true, limit: Some(MAX_LIST_LIMIT), offset: 0 }, context)
            .await;
    };
    context.post("hook/approve", &ApproveRequest { id, revoke, local, retry }, approval).await
}

fn approval(Approval { lesson, banks, stored_in, proposed_in }: &Approval) -> String {
    let reach = if let Some(bank) = stored_in {
        format!("stored with these words in {}", bank_label(bank))
    } else if banks.is_empty() && !proposed_in.is_empty() {
        format!("for all members of {}", proposed_in.iter().map(bank_label).collect::<Vec<_>>().join(" and "))
    } else if banks.is_empty() {
        "on this node only".to_owned()
    } else {
        let banks = banks.iter().map(bank_label).collect::<Vec<_>>().join(" and ");
        format!("on this node, and for the members of {banks} that set bank.accept_approvals")
    };
    format!("{}\n  {reach}", quoted(lesson.approved, &lesson.id, &lesson.reason, &lesson.text))
}

pub(super) async fn endorse(LessonArgs { id, bank }: LessonArgs, context: &mut Context) -> ApiResult<u8> {
    context.post("endorse", &EndorseRequest { id, bank }, rate::text).await
}

pub(super) async fn dispute(DisputeArgs { lesson, reason }: DisputeArgs, context: &mut Context) -> ApiResult<u8> {
    let request = DisputeRequest { id: lesson.id, reason, bank: lesson.bank };
    let answer = context.client()?.post("dispute", &request).await?;
    context.show(&answer, rate::text)?;
    let DisputeResponse { standing, text, remote } = typed(&answer)?;
    if let (Some(bank), Some(text)) = (standing.bank, text)
        && !context.out.is_json()
        && !share::deliver(&bank, context).await?
    {
        let send = share::how_to_send("the text below", remote.as_deref());
        context.out.text(&format!(
            "No mailbox has taken the dispute: this node may be offline or unable to push.\n{send}\n\n{text}"
        ));
    }
    Ok(0)
}

fn queue(queue: &ReviewQueue) -> String {
    let lost =
        queue.lost_rules.iter().map(|it| format!("{}:\n{}", it.heading(), indent(&it.reasons().join("\n"), "  ")));
    let mut parts = Vec::from_iter(lost.chain(queue.lessons.iter().map(|it| with_lines(item(it), how_to_decline(it)))));
    if queue.total == 0 && queue.sites.is_empty() && queue.lost_rules.is_empty() {
        parts.push("no lesson needs review".to_owned());
    }
    parts.extend(queue.next.map(|next| format!("{} more: review --offset {next}", queue.total.saturating_sub(next))));
    parts.extend(queue.sites.iter().map(backlog));
    if queue.sites.iter().any(|site| site.held > 0) {
        parts.push("A moderator's approval releases a held lesson at the sites that set bank.accept_approvals.".into());
    }
    if !queue.unreached_sites.is_empty() {
        let sites = count(queue.unreached_sites.len() as u64, "site");
        parts.push(format!("{sites} cannot be reached, and may have more to review: see 'folklore peers'"));
    }
    parts.join("\n\n")
}

fn backlog(SiteBacklog { bank, site, waiting, held, stale, last_contact }: &SiteBacklog) -> String {
    let kinds = [(*waiting, "waiting lesson"), (*held, "held lesson")].into_iter().filter(|(number, _)| *number > 0);
    let lessons = Vec::from_iter(kinds.map(|(number, noun)| count(number.into(), noun))).join(" and ");
    let bank = bank_label(bank);
    if site.own {
        return format!("this site has {lessons} for {bank}\n  to decide, use an admin token for all banks");
    }
    let name = site.name.as_ref().unwrap_or(&site.node);
    let age = match (stale, last_contact) {
        (false, _) => String::new(),
        (true, Some(time)) => format!(" (may be outdated: last reached {time})"),
        (true, None) => " (may be outdated: not reached)".to_owned(),
    };
    format!("site {name} has {lessons} for {bank}{age}\n  to decide, run 'folklore review' there")
}

fn item(item: &ReviewItem) -> String {
    let ReviewItem { id, reason, text, actions, .. } = item;
    let mut place = bank_label(&item.bank);
    if !item.project.is_empty() {
        place += &format!(", project {}", item.project);
    }
    if let Some(name) = &item.agent_name {
        place += &format!(", agent {name}");
    }
    if item.waiting {
        for line in item.line.iter().flat_map(|it| &it.replaces) {
            place += &format!("\n  in place of:\n{}", indent(line, "  | "));
        }
        let place = format!("on this node only, for {place}");
        let remedy = indent(&item.remedy.as_deref().unwrap_or_default().replace(". ", ".\n"), "  ");
        return format!("waiting {id} ({reason})\n{}\n  {place}\n{remedy}", indent(text, "  | "));
    }
    if let Some(proposal) = &item.proposal {
        let changes = indent(&Span::marked(&proposal.diff), "  | ");
        let held = item.held_words.as_ref().map_or_else(String::new, |it| format!("\n  flagged for the words: {it}"));
        let remedy = item.remedy.as_deref().unwrap_or_default().replace('`', "'");
        return format!("proposed {id} ({reason})\n{changes}{held}\n  in {place}\n  {remedy}");
    }
    if let Some(finding @ (SUSPENDED_FINDING | RETRYING_FINDING)) = item.finding.as_deref()
        && item.conflict.is_none()
    {
        let remedy = item.remedy.iter().map(|it| indent(&it.replace('`', "'").replace(". ", ".\n"), "  "));
        let word = if finding == SUSPENDED_FINDING { "disabled" } else { finding };
        return with_lines(format!("{word} {id} ({reason})\n{}\n  in {place}", indent(text, "  | ")), remedy);
    }
    let is_held = item.approved || actions.iter().any(|action| action == "approve");
    if item.finding.as_deref() == Some(EXCEPTION_FINDING) && item.conflict.is_none() && !is_held {
        let remedy = indent(&item.remedy.as_deref().unwrap_or_default().replace('`', "'").replace(". ", ".\n"), "  ");
        return format!("exception {id} ({reason})\n{}\n  in {place}\n{remedy}", indent(text, "  | "));
    }
    let mut text = match (&item.conflict, &item.finding) {
        (None, Some(finding)) if !is_held => {
            let word = if item.stopped { "disabled" } else { finding };
            format!("{word} {id} ({reason})\n{}", indent(text, "  | "))
        }
        (Some(conflict), _) if !is_held => {
            let word = if conflict.kind == ConflictKind::Rivals { "conflict" } else { "possible conflict" };
            format!("{word} {id} ({reason})\n{}", indent(text, "  | "))
        }
        _ if item.erased.is_some() && !is_held => format!("leftover {id} ({reason})\n{}", indent(text, "  | ")),
        _ if item.remedy.is_some() && !is_held => format!("example {id} ({reason})\n{}", indent(text, "  | ")),
        _ => quoted(item.approved, id, reason, text),
    };
    if let Some(words) = &item.held_words {
        text += &format!("\n  for the words: {words}");
    }
    if item.awaits_verdict {
        text +=
            "\n  a safety check by a member's model could release it, but none has been made yet; see 'folklore jobs'";
    }
    text += &format!("\n  in {place}");
    if let Some(remedy) = &item.remedy
        && (item.erased.is_some() || (item.finding.is_none() && !is_held))
    {
        text += &format!("\n  {}", remedy.replace('`', "'"));
    } else if !actions.is_empty() {
        text += &format!("; run 'folklore {} ID'", actions.join("|"));
    }
    if let Some(conflict) = &item.conflict {
        let ids: Vec<_> = [id].into_iter().chain(&conflict.others).map(|id| short_id(id)).collect();
        text += &format!("\n  to settle it: folklore teach --supersedes {} \"THE RIGHT TEXT\"", ids.join(","));
    } else if item.finding.is_some() {
        let id = short_id(id);
        text += &format!("\n  to see each site's results: folklore show {id}\n  to correct it: folklore edit {id}");
        if let Some(better) = &item.better_version {
            text += &format!("\n  to go back: folklore edit {} --restore", short_id(better));
        }
        if item.stopped {
            text += &format!("\n  to add it to prompts anyway: folklore pin {id}");
        }
    }
    text
}

fn how_to_decline(item: &ReviewItem) -> Option<String> {
    if !item.may_decline {
        return None;
    }
    Some(format!(
        "  to decline it at this site only: folklore approve {} --revoke --local\n  \
         a dispute or a withdrawal reaches every site, also its author's",
        short_id(&item.id)
    ))
}

fn quoted(approved: bool, id: &str, reason: &str, text: &str) -> String {
    format!("{} {id} ({reason})\n{}", if approved { "approved" } else { "held" }, indent(text, "  | "))
}
