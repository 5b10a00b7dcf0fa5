//! The briefing service: previews what hooks or a gateway give a project's next conversation, and pins lessons to its briefing.
//!
//! A preview records and counts nothing.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult};
use folklore_banks::Banks;
use folklore_event_handlers::{Conversations, NextConversation};
use folklore_events::Origin;
use folklore_formats::brief;
use folklore_ingest::Teacher;
use folklore_privacy::redacted;
use folklore_protocol::{BankId, LessonId, State};
use folklore_recall::{Approvals, Audience, BUDGET, Decision, Pin, compact};
use folklore_scope::Place;
use folklore_sharing::Mailboxes;
use folklore_store::{example::agent::are_same_name, lesson_class::Classified, storage::bank::BankInfo};
use folklore_workspace::project;

use super::{
    agents::{Agent, ProjectAgents},
    curation::Curation,
    lessons::{Lessons, place_label::place_label},
};

/// The size of a project's pinned lessons in characters. The rest of a block is left for the task's match.
const PINNED_CHARS: usize = BUDGET / 2;

pub struct Briefings {
    pub(crate) banks: Arc<Banks>,
    pub(crate) teacher: Teacher,
    pub(crate) approvals: Approvals,
    pub(crate) mailboxes: Arc<Mailboxes>,
    pub(crate) curation: Curation,
}

pub(crate) fn main_tag(origin: &Origin) -> String {
    project::tags(&origin.project, &[]).swap_remove(0)
}

impl Briefings {
    pub fn projects(&self, conversations: &Conversations) -> ApiResult<api::ProjectList> {
        let teams = self.team_projects().into_iter().filter_map(|tags| tags.into_iter().next());
        let mut pinned = self.approvals.pins().projects()?;
        for bank in self.banks.all() {
            pinned.extend(self.curation.ingest.library().decisions(&bank)?.pins.iter().map(|pin| pin.project.clone()));
        }
        let known = teams.chain(pinned);
        let mut by_tag: BTreeMap<_, api::ProjectActivity> = known.map(|tag| (tag, Default::default())).collect();
        for (origin, run) in conversations.listing.all(None)?.iter().filter(|(origin, _)| !origin.project.is_empty()) {
            let project = by_tag.entry(main_tag(origin)).or_default();
            project.conversations += 1;
            project.last_active = project.last_active.max(Some(run.touched));
        }
        let named =
            by_tag.into_iter().map(|(tag, it)| api::ProjectActivity { name: project::name_in(&tag).to_owned(), ..it });
        let mut projects: Vec<_> = named.collect();
        projects.sort_by_key(|project| Reverse(project.last_active));
        Ok(api::ProjectList { projects })
    }

    /// Only a caller who `reads_conversations` may see words of the agent's system prompt.
    pub fn preview(
        &self,
        conversations: &Conversations,
        request: &api::BriefingRequest,
        reads_conversations: bool,
    ) -> ApiResult<api::Briefing> {
        let (mut agents, bank_assumed) = self.agents(conversations, &request.project)?;
        let names = Vec::from_iter(agents.iter().map(|it| it.name.clone()));
        let wanted = request.agent.as_deref().map(str::trim);
        let Some(at) = names.iter().position(|name| wanted.is_none_or(|wanted| are_same_name(name, wanted))) else {
            let wanted = brief(wanted.unwrap_or_default());
            return Err(ApiError::not_found(format!(
                "this project has no agent called '{wanted}': see 'folklore stats'"
            )));
        };
        let Agent { name, mut next } = agents.swap_remove(at);
        if !reads_conversations {
            next.operator = None;
        }
        let briefing = self.brief(conversations, &next, &request.task)?;
        let caveat = caveat(&name, &next, reads_conversations);
        Ok(api::Briefing { agent: name, agents: names, bank_assumed, caveat, ..briefing })
    }

    /// The project's agents in the order of their names, at least one, and whether that one's bank is a guess.
    fn agents(&self, conversations: &Conversations, project: &str) -> ApiResult<(Vec<Agent>, bool)> {
        let private = Vec::from_iter(self.banks.all().iter().filter(|it| !it.is_public()).map(|it| it.id));
        let mut agents = ProjectAgents::find(&self.curation.ingest, project, &private)?.into_sorted();
        let unnamed =
            self.next_conversation(conversations, project, |run| agents.is_empty() || run.agent_tag.is_none())?;
        let bank_assumed = agents.is_empty() && unnamed.bank_assumed;
        let has_unnamed = agents.iter().any(|it| it.name.is_empty());
        let has_hooks = unnamed.next.previous.is_some() && !unnamed.next.origin.unattended;
        if has_hooks || (!has_unnamed && (agents.is_empty() || unnamed.next.previous.is_some())) {
            agents.retain(|it| !it.name.is_empty());
            agents.insert(0, Agent { name: String::new(), next: unnamed.next });
        }
        Ok((agents, bank_assumed))
    }

    /// The bank whose members a project's hooks trust. Without a project, the default bank is assumed.
    pub(crate) fn trusted_bank(
        &self,
        conversations: &Conversations,
        project: Option<&str>,
    ) -> ApiResult<Option<BankId>> {
        let Some(name) = project.filter(|name| !name.trim().is_empty()) else {
            return Ok(self.banks.default_bank().ok());
        };
        let latest = self.next_conversation(conversations, name, |_| true)?;
        conversations.with_advisor(&latest.next, |advisor| Ok(advisor.audience.bank))
    }

    /// Pins or unpins a lesson, and returns the resulting briefing. Idempotent.
    pub fn pin(
        &self,
        conversations: &Conversations,
        lessons: &Lessons,
        request: &api::PinRequest,
    ) -> ApiResult<api::Briefing> {
        let latest = self.next_conversation(conversations, &request.project, |_| true)?;
        conversations.with_advisor(&latest.next, |advisor| {
            // A pin brings a part of a playbook wherever the agent is.
            let audience = Audience { gets_places: false, ..advisor.audience };
            let selector = self.teacher.selector(audience.clone());
            // A pin can outlast its lesson, whose prefix then no longer resolves.
            let id = match request.id.parse::<LessonId>() {
                Ok(id) if request.remove => id,
                _ => lessons.resolve(&request.id)?,
            };
            let id = selector.eligibility.latest_version(id);
            self.approvals.pins().update(selector.eligibility.projects(), |pins| {
                let mut local: Vec<_> = pins.into_iter().map(|pin| selector.eligibility.latest_version(pin)).collect();
                let shared = selector.bank_pins()?;
                if request.remove {
                    self.unpin(id, request.local, &mut local, &shared)?;
                } else {
                    self.add_pin(&audience, id, request.local, &mut local, &shared)?;
                }
                ApiResult::Ok(local)
            })
        })?;
        let request = api::BriefingRequest { project: request.project.clone(), task: String::new(), agent: None };
        self.preview(conversations, &request, false)
    }

    /// Pins a lesson for its bank if this node may, and otherwise adds it to the `local` pins.
    fn add_pin(
        &self,
        audience: &Audience<'_>,
        id: LessonId,
        is_local: bool,
        local: &mut Vec<LessonId>,
        shared: &[Pin],
    ) -> ApiResult<()> {
        let curated = self.curation.curated_banks();
        // Only the pins that this node can remove count against its limit.
        let removable = shared.iter().filter(|pin| pin.shared.as_ref().is_some_and(|(bank, _)| curated.contains(bank)));
        let counted: Vec<_> = removable.map(|pin| pin.lesson).chain(local.iter().copied()).chain([id]).collect();
        self.check_pin(audience, id, &counted)?;

        let target = curated.iter().find(|bank| !is_local && self.may_share_pin(audience, bank, &id));
        let (Some(bank), Some(project)) = (target, audience.projects.first()) else {
            if !local.contains(&id) {
                local.push(id);
            }
            return Ok(());
        };
        if !shared.iter().any(|pin| pin.lesson == id && pin.shared.as_ref().is_some_and(|(it, _)| it == bank)) {
            let position = self.curation.ingest.library().decisions(bank)?.next_position();
            self.curation.write(&bank.id, &[Decision::Pin { lesson: id, project: project.clone(), position }])?;
        }
        // A local copy would outlast another curator's unpin.
        local.retain(|pin| *pin != id);
        Ok(())
    }

    /// Whether the project uses this bank, which has the lesson. A team is not told the name of another project.
    fn may_share_pin(&self, audience: &Audience<'_>, bank: &BankInfo, id: &LessonId) -> bool {
        let is_this_project = |tags: &Vec<String>| tags.first() == audience.projects.first();
        let team = self.mailboxes.of_bank(&bank.id);
        audience.bank.is_some_and(|own| self.curation.ingest.is_same_bank(&own, &bank.id))
            && self.banks.catalogue.teaches(&bank.id, id)
            && team.is_none_or(|team| team.settings.projects.iter().any(is_this_project))
    }

    /// Removes the pins of a lesson that this node may remove. Fails if all of them are beyond its rights.
    fn unpin(&self, id: LessonId, is_local: bool, local: &mut Vec<LessonId>, shared: &[Pin]) -> ApiResult<()> {
        let had_local_pin = local.contains(&id);
        local.retain(|pin| *pin != id);
        if is_local {
            return Ok(());
        }
        let curated = self.curation.curated_banks();
        let records = shared.iter().filter(|pin| pin.lesson == id).filter_map(|pin| pin.shared.as_ref());
        let (removable, others): (Vec<_>, Vec<_>) = records.partition(|(bank, _)| curated.contains(bank));
        if let Some((bank, _)) = others.first()
            && removable.is_empty()
            && !had_local_pin
        {
            return Err(ApiError::refused(format!(
                "a moderator pinned the lesson for all members of bank '{}': ask an owner or a moderator to unpin it",
                brief(&bank.name)
            )));
        }
        for (bank, record) in removable {
            self.curation.write(&bank.id, &[Decision::Undo { record: *record }])?;
        }
        Ok(())
    }

    /// Fails unless agents would get the lesson `id` with all `pins` in place.
    fn check_pin(&self, audience: &Audience<'_>, id: LessonId, pins: &[LessonId]) -> ApiResult<()> {
        // Another client may not load the same notes.
        let audience = Audience { loaded: &[], ..audience.clone() };
        let selection = self.teacher.selector(audience).among(pins.iter().copied());
        // The pin lifts a stop.
        let given = [selection.injected, selection.stopped].concat();
        if given.iter().all(|it| it.lesson.id() != id) {
            return Err(ApiError::refused(format!("the lesson cannot be pinned: {}", self.obstacle(&id)?)));
        }
        let size: usize = given.iter().map(|it| compact::size(it.lesson.fields())).sum();
        if size > PINNED_CHARS {
            return Err(ApiError::refused(format!(
                "the project's pinned lessons would have {size} characters, the limit is {PINNED_CHARS}: unpin or \
                 shorten one"
            )));
        }
        Ok(())
    }

    fn brief(&self, conversations: &Conversations, next: &NextConversation, task: &str) -> ApiResult<api::Briefing> {
        let preview = conversations.preview(next, task)?;
        conversations.with_advisor(next, |advisor| {
            let audience = &advisor.audience;
            Ok(api::Briefing {
                project: project::main_name(&audience.projects),
                agent: String::new(),
                agents: Vec::new(),
                bank: audience.bank.map(|bank| bank.to_string()),
                bank_assumed: false,
                lessons: self.describe(audience, &preview.given, &preview.held)?,
                text: preview.text,
                before_task: preview.before_task,
                caveat: None,
                note: preview.note,
            })
        })
    }

    /// The `given` lessons, and then the pins, the `held` lessons and the rules that are left out.
    fn describe(
        &self,
        audience: &Audience<'_>,
        given: &[LessonId],
        held: &[LessonId],
    ) -> ApiResult<Vec<api::BriefedLesson>> {
        let pins = self.teacher.selector(audience.clone()).pins()?;
        let mut ids = given.to_vec();
        let rules = self.teacher.selector(audience.clone()).rules_left_out();
        let without_room: Vec<_> = rules.iter().map(|rule| rule.lesson.id()).collect();
        for id in pins.iter().map(|pin| pin.lesson).chain(held.iter().chain(&without_room).copied()) {
            if !ids.contains(&id) {
                ids.push(id);
            }
        }
        let describe = |(position, id): (usize, &LessonId)| {
            let lesson = self.banks.catalogue.lesson(id)?;
            let left_out = if position < given.len() {
                None
            } else if without_room.contains(id) {
                Some("this standing instruction does not fit the briefing's size limit".to_owned())
            } else {
                Some(self.obstacle(id)?)
            };
            let pin = pins.iter().find(|pin| pin.lesson == *id);
            Ok(api::BriefedLesson {
                id: id.to_string(),
                title: lesson.as_ref().map(|it| redacted(&it.title)).unwrap_or_default(),
                playbook: lesson.as_ref().is_some_and(|it| it.class().is_playbook_part()),
                place: lesson.as_ref().and_then(|it| place_label(&Place::of(&it.tags))),
                pinned: pin.is_some(),
                pinned_for: pin.and_then(|pin| pin.shared.as_ref()).map(|(bank, _)| bank.into()),
                held: lesson.is_some_and(|it| self.approvals.holds(&it).is_some()),
                left_out,
            })
        };
        ids.iter().enumerate().map(describe).collect()
    }

    /// Why a lesson is left out of a briefing.
    fn obstacle(&self, id: &LessonId) -> ApiResult<String> {
        let lesson = self.banks.catalogue.lesson(id)?;
        let standing = self.banks.catalogue.standing(id, None);
        let danger = lesson.as_ref().and_then(|lesson| self.approvals.holds(lesson));
        Ok(match (lesson.and(standing).map(|(_, state, _)| state), danger) {
            (None | Some(State::Withdrawn), _) => "it was removed".into(),
            (_, Some(danger)) => format!("it {danger}, so it is pending review until you approve it"),
            (Some(State::Disputed), _) => "it is disputed or was rated harmful".into(),
            (Some(State::Quarantined), _) => "it is quarantined".into(),
            _ => "it has expired, repeats another lesson or a note that the client loads, needs a file that the \
                  project lacks, or comes from a source that this project's agents do not trust"
                .into(),
        })
    }

    /// The project's latest wanted conversation tells how its hooks are installed. Without one, the default bank is assumed.
    fn next_conversation(
        &self,
        conversations: &Conversations,
        name: &str,
        is_wanted: impl Fn(&api::RunSummary) -> bool,
    ) -> ApiResult<LikeLatest> {
        if name.trim().is_empty() {
            return Err(ApiError::bad_request("the project is empty: give its name or git remote"));
        }
        let tag = project::tags(name, &[]).swap_remove(0);
        let mut earlier = conversations.listing.all(None)?;
        earlier.retain(|(origin, run)| main_tag(origin) == tag && is_wanted(run));
        if let Some((origin, run)) = earlier.into_iter().max_by_key(|(origin, run)| (!origin.confined, run.touched)) {
            let next = NextConversation { origin, previous: Some(run.id), ..NextConversation::default() };
            return Ok(LikeLatest { next, bank_assumed: false });
        }
        let team = self.team_projects().into_iter().find(|tags| tags.first() == Some(&tag));
        let aliases = team.iter().flatten().skip(1).map(|tag| project::name_in(tag).to_owned()).collect();
        let bank = Some(self.banks.default_bank()?.to_string());
        let origin = Origin { project: project::name_in(&tag).to_owned(), aliases, bank, ..Origin::default() };
        Ok(LikeLatest {
            next: NextConversation { origin, ..NextConversation::default() },
            bank_assumed: team.is_none(),
        })
    }

    /// The tags of each project that has a team.
    fn team_projects(&self) -> Vec<Vec<String>> {
        self.mailboxes.all().iter().flat_map(|link| link.settings.projects.clone()).collect()
    }
}

/// A conversation like a project's latest.
struct LikeLatest {
    next: NextConversation,
    bank_assumed: bool,
}

/// What a preview lacks of an agent's setup.
fn caveat(agent: &str, next: &NextConversation, reads_conversations: bool) -> Option<String> {
    const NEEDS_PROMPT: &str = "so precedents, and lessons that quote the system prompt, may differ";
    if next.offered.is_none() && !agent.is_empty() {
        Some("this agent has not run at this site, so the playbook entries for its tools are missing".into())
    } else if next.offered.is_none() || next.operator.is_some() {
        None
    } else if reads_conversations {
        Some(format!("this agent has not run since the daemon started, {NEEDS_PROMPT}"))
    } else {
        Some(format!("only an admin of all banks may read this agent's system prompt, {NEEDS_PROMPT}"))
    }
}
