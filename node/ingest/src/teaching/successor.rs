//! Decides what a lesson inherits from the lessons that it replaces. Every route asks [`Teacher::successor`].
//!
//! A successor reaches the same agents as the lessons that it replaces, unless the author has said otherwise. Pins and
//! members' reports need no copy, because recall follows them along the bank's history.

use std::collections::BTreeSet;

use folklore_api::{ApiError, ApiResult, short_id};
use folklore_fixes::tags::{
    ALL_PROJECTS, FIX_PREFIX, FOLDS_PREFIX, NEEDS_PREFIX, ONE_SUBJECT_TAG, PRIVATE_TAG, PROJECT_PREFIX,
    PROPOSES_PREFIX, SAFETY_TAG, STANDING, SUPERSEDES_PREFIX, Tags,
};
use folklore_privacy::is_automatic;
use folklore_protocol::{
    BankId, Evidence, History, Lesson, LessonDraft, LessonId, LessonKind, MAX_TAGS, MAX_TASK_BYTES,
};
use folklore_recall::{is_hold_tag, kind_of_work, support, triggers};
use folklore_scope::{
    self as scope, PLACED_TAG, Place, Scope, StatedScope, TEAM_TAG,
    environment::{self, environment_of},
    package_of,
    personal::{self, PERSONAL_TAG},
};
use folklore_scripts::routine;
use folklore_store::{
    learn::Draft,
    lesson_class::{Classified, LessonMark},
    phrases::{MAX_PHRASES, add_phrase, condition},
    run::{one_line, shorten},
    sameness::Wording,
};
use folklore_workspace::notes;

use super::{Teacher, routines::PersonsRoutine, title};

/// The exceptions that a correction takes over, so that tags remain for its history.
const MAX_INHERITED_EXCEPTIONS: usize = 2;
/// A successor with this many projects gets none from its author, for the same reason.
const MAX_PROJECTS: usize = 4;

/// A lesson that its successor's author names, in the bank where it is replaced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Replaced {
    pub id: LessonId,
    pub bank: BankId,
}

/// What the author of a successor has said. The default is a model's correction that says nothing beyond its draft.
#[derive(Clone, Default)]
pub struct Stated {
    /// The draft is only a [new wording](rewording) of the old advice, so it takes all other fields and tags too.
    pub is_rewording: bool,
    pub scope: StatedScope,
    /// The draft has the [`Place`] that its author has chosen, even if that is the agent.
    pub has_place: bool,
    /// The role that the author has asked for. The draft's tags alone may be a client's default.
    pub role: Option<Role>,
    pub project: ProjectSource,
    pub sharing: Sharing,
}

/// How a lesson about a project reaches agents, the widest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// It is in every briefing.
    Rule,
    /// It competes for the briefing.
    Fact,
    /// It waits for its phrases or a matching task.
    Decision,
}

/// Where the project in a draft's tags comes from.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum ProjectSource {
    /// A model was working there, so the text may be about it.
    #[default]
    Conversation,
    /// A person happened to type the command there.
    Checkout,
    /// The author named it.
    Named,
}

/// What an author has said about sharing the successor of a personal lesson.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Sharing {
    Unsaid,
    /// A client or a conversation sends it to the project's bank.
    #[default]
    ProjectBank,
    /// A person named its bank.
    ChosenBank,
}

/// A lesson with all that it inherits, ready for [`Teacher::replace`].
pub struct SuccessorLesson {
    pub draft: Draft,
    /// A person has confirmed a preview of this very change, so no copy or lookalike of an old lesson goes with it.
    pub is_exact: bool,
    pub(super) bank: BankId,
    pub(super) old: Vec<Replaced>,
}

impl Teacher {
    /// Completes `draft`, a lesson for `bank` to which `stated.scope` has been applied, with what it inherits from `old`.
    /// Writes nothing.
    pub fn successor(
        &self,
        bank: BankId,
        mut draft: Draft,
        stated: &Stated,
        old: &[Replaced],
    ) -> ApiResult<SuccessorLesson> {
        let ingest = &self.0.ingest;
        let catalogue = ingest.catalogue();
        let old: Vec<_> = old.iter().map(|it| Replaced { bank: ingest.shard_of(&it.bank, &it.id), ..*it }).collect();
        let old = &old[..];
        // A correction belongs in the shard of the lesson that it replaces.
        let bank = old.iter().map(|it| it.bank).find(|shard| ingest.is_same_bank(&bank, shard)).unwrap_or(bank);
        let mut lessons = Vec::new();
        for Replaced { id, .. } in old {
            lessons.extend(catalogue.lesson(id)?);
        }
        let fields = &mut draft.fields;
        check_environment(fields, &lessons)?;
        if bank == ingest.local_bank_id() && lessons.iter().any(|old| stated.keeps_personal(old)) {
            fields.tags.push(PERSONAL_TAG.into());
        }
        // Text of another bank must not reach this one's readers. A personal lesson has no other readers.
        let is_personal = fields.tags.has(PERSONAL_TAG);
        let is_readable = |old: &&Lesson| {
            is_personal || catalogue.standing(&old.id(), Some(&ingest.shard_of(&bank, &old.id()))).is_some()
        };
        let readable: Vec<&Lesson> = lessons.iter().filter(is_readable).collect();

        let persons_routine = PersonsRoutine::of(fields, &draft.evidence, &readable)?;
        if stated.is_rewording {
            inherit_wording(fields, &readable)?;
        }
        if !stated.has_place {
            inherit_place(fields, &readable);
        }
        // A public bank needs the author's project in order to remove its name from the text.
        if !ingest.is_public(&bank) {
            inherit_projects(fields, stated.project, &readable);
        }
        environment::mark_if_outside_production(&mut fields.tags);
        if !old.is_empty() {
            inherit_role(fields, stated.role, &lessons, &readable);
        }
        inherit_places(fields, stated, &readable)?;
        inherit_marks(fields, &readable);
        if let Some(persons_routine) = persons_routine {
            persons_routine.apply(fields)?;
            self.check_routine(fields)?;
        }
        routine::drop_obsolete_tag(fields);
        // A person's correction of a part of a playbook takes that part's place.
        if !is_personal && !is_automatic(&draft.evidence) && readable.iter().any(|old| old.class().is_playbook_part()) {
            LessonMark::PlaybookPart.mark(fields);
            LessonMark::Rule.mark(fields);
            if readable.iter().any(|old| old.class().is_check()) {
                LessonMark::Check.mark(fields);
            }
        }
        if is_personal {
            // An exception also replaces the earlier versions of the rules that it names, so they need no tags.
            let earlier = old.iter().flat_map(|it| catalogue.earlier_versions(&it.bank, &it.id));
            let implied = BTreeSet::from_iter(earlier.map(|id| History::tag(&id)));
            fields.tags.extend(self.personal_tags(&readable).into_iter().filter(|tag| !implied.contains(tag)));
        }
        inherit_triggers(fields, stated, &readable)?;

        let supports = old.iter().map(|old| self.support_of(old));
        // Each wording of one fact was confirmed apart. Rival corrections both have their ancestor's count.
        let inherited =
            if stated.is_rewording { supports.fold(0, u32::saturating_add) } else { supports.fold(0, u32::max) };
        // Every lesson has a support of one. As a count of attempts, that would claim a run behind a taught lesson.
        if inherited > 1 {
            draft.evidence.attempts = draft.evidence.attempts.max(inherited);
        }
        Ok(SuccessorLesson { draft, is_exact: false, bank, old: old.to_vec() })
    }

    /// Lets a successor also take the place of a word-for-word copy of a lesson that it replaces.
    pub(super) fn inherit_from_copy(&self, successor: &mut SuccessorLesson, copy: &Lesson) {
        let Draft { fields, evidence } = &mut successor.draft;
        triggers::inherit_phrases(fields, copy);
        let support = self.support_of(&Replaced { id: copy.id(), bank: successor.bank });
        evidence.attempts = evidence.attempts.saturating_add(support);
    }

    fn support_of(&self, old: &Replaced) -> u32 {
        let standing = self.0.ingest.catalogue().standing(&old.id, Some(&old.bank));
        standing.map_or(0, |(.., standing)| u32::try_from(support(&standing)).unwrap_or(u32::MAX))
    }

    /// The banks that personal lessons were kept out of, and the shared lessons that they replace on this node. Those
    /// are still in force, and would return with the tag's withdrawal.
    fn personal_tags(&self, old: &[&Lesson]) -> Vec<String> {
        let catalogue = self.0.ingest.catalogue();
        let overrides_shared = |lesson: &Lesson, tag: &str| {
            let Some(prefix) = tag.strip_prefix(SUPERSEDES_PREFIX) else { return false };
            match catalogue.find(prefix).ok().and_then(|id| catalogue.lesson(&id).ok()?) {
                Some(replaced) => !replaced.tags.has(PERSONAL_TAG),
                // An erased rule may have later versions.
                None => personal::is_exception(lesson),
            }
        };
        let mut tags = Vec::new();
        for lesson in old.iter().filter(|lesson| lesson.tags.has(PERSONAL_TAG)) {
            tags.extend(personal::scope_tags(&lesson.tags).cloned());
            tags.extend(lesson.tags.iter().filter(|tag| overrides_shared(lesson, tag)).cloned());
        }
        tags
    }
}

impl Stated {
    /// What `edit` and `tidy` say.
    pub fn rewording() -> Self {
        Self { is_rewording: true, sharing: Sharing::Unsaid, ..Self::default() }
    }

    /// A successor repeats much of a personal lesson, so it stays personal unless a person names a bank for it.
    ///
    /// Nobody has judged a rule from a prompt yet. An author who sends its successor to the project's bank does so.
    pub fn keeps_personal(&self, old: &Lesson) -> bool {
        match self.sharing {
            Sharing::Unsaid => old.tags.has(PERSONAL_TAG) || (self.is_rewording && personal::is_personal(old)),
            Sharing::ProjectBank => old.tags.has(PERSONAL_TAG) && personal::words_from_prompt(old).is_none(),
            Sharing::ChosenBank => false,
        }
    }
}

impl Role {
    const ALL: [Self; 3] = [Self::Decision, Self::Rule, Self::Fact];

    /// `None` for a lesson that is found by its error or by search.
    pub fn of(tags: &[String]) -> Option<Self> {
        Self::ALL.into_iter().find(|role| tags.has(role.tag()))
    }

    fn tag(self) -> &'static str {
        match self {
            Self::Rule => LessonMark::Instruction.tag(),
            Self::Fact => LessonMark::Fact.tag(),
            Self::Decision => LessonMark::Decision.tag(),
        }
    }
}

/// The draft of a [rewording](Stated::rewording). Without a title, it gets its first sentence.
pub fn rewording(content: &str, new_title: Option<&str>, evidence: Evidence) -> Draft {
    let fields = LessonDraft {
        kind: LessonKind::Strategy,
        title: new_title.map_or_else(|| title(content), str::to_owned),
        applies_when: String::new(),
        not_when: String::new(),
        content: content.trim().to_owned(),
        task: String::new(),
        domain: String::new(),
        tags: Vec::new(),
    };
    Draft { fields, evidence }
}

/// Takes the first lesson's fields and tags, except those that derive from its advice, and of every lesson the
/// exceptions and the reasons for a hold.
fn inherit_wording(fields: &mut LessonDraft, old: &[&Lesson]) -> ApiResult<()> {
    let Some(first) = old.first() else { return Ok(()) };
    let is_same_advice = fields.content == first.content;
    // A client that loads the note's file would not be given what the other lessons add.
    let is_note = old.iter().all(|lesson| notes::is_note(&lesson.tags));
    let is_needed = |need: &str| fields.content.contains(need.trim_start_matches("script:"));
    let still_holds =
        |tag: &String| !tag.starts_with(FIX_PREFIX) && tag.strip_prefix(NEEDS_PREFIX).is_none_or(is_needed);
    let mut tags = first.tags.clone();
    tags.retain(|tag| is_same_advice || still_holds(tag));
    tags.retain(|tag| is_note || !notes::is_note(std::slice::from_ref(tag)));
    // The other steps decide about these.
    tags.retain(|tag| !is_history_tag(tag) && !scope::is_place_tag(tag) && tag != STANDING);
    tags.retain(|tag| Role::of(std::slice::from_ref(tag)).is_none());
    fields.tags.extend(tags);
    fields.kind = first.kind;
    fields.domain = first.domain.clone();
    if is_same_advice {
        fields.task = first.task.clone();
    } else if first.class().is_instruction() || begins_advice(&first.task, first) {
        fields.task = shorten(&one_line(&fields.content), MAX_TASK_BYTES);
    }
    for lesson in old {
        fields.tags.extend(lesson.tags.iter().filter(|tag| is_hold_tag(tag) || scope::is_exception_tag(tag)).cloned());
        let exception = scope::own_not_when(lesson);
        if !fields.not_when.contains(&exception) {
            fields.not_when = format!("{exception}\n{}", fields.not_when).trim_end().to_owned();
        }
    }
    inherit_subject(fields, first)
}

/// Belongs to the tools or the host of the old lessons, if they agree.
fn inherit_place(fields: &mut LessonDraft, old: &[&Lesson]) {
    let Some(first) = old.first().filter(|_| !fields.tags.has(PLACED_TAG)) else { return };
    if old.iter().all(|old| Place::of(&old.tags) == Place::of(&first.tags)) {
        fields.tags.extend(first.tags.iter().filter(|tag| Place::is_tag(tag)).cloned());
    }
}

/// A lesson replaces those of only one environment: its own, if it names one.
fn check_environment(fields: &LessonDraft, old: &[Lesson]) -> ApiResult<()> {
    let own = environment_of(&fields.tags).or_else(|| environment_of(&old.first()?.tags));
    match old.iter().find(|old| environment_of(&old.tags) != own) {
        None => Ok(()),
        Some(other) => Err(ApiError::refused(format!(
            "a lesson for {} cannot replace {}, which is for {}: teach it without naming that one",
            own.unwrap_or("production"),
            short_id(&other.id().to_string()),
            environment_of(&other.tags).unwrap_or("production"),
        ))),
    }
}

/// Reaches every project that an old lesson reached, because those lose the old one.
fn inherit_projects(fields: &mut LessonDraft, source: ProjectSource, old: &[&Lesson]) {
    let own: Vec<String> = fields.tags.projects().cloned().collect();
    // The same words for a project that the author names can only be meant to move the lesson there.
    let is_move = source == ProjectSource::Named
        && triggers::phrases(fields).next().is_none()
        && old.iter().all(|old| Wording::of_text(&fields.content).is_same_text(&Wording::of_text(&old.content)));
    if old.is_empty() || is_move {
        return;
    }
    fields.tags.retain(|tag| !tag.starts_with(PROJECT_PREFIX));
    // A tool's or a host's part reaches all projects, and only says which one it comes from.
    if fields.tags.has(PLACED_TAG) {
        fields.tags.extend(old.iter().take(1).flat_map(|old| old.tags.projects()).cloned());
        return;
    }
    if old.iter().any(|old| old.tags.has(ALL_PROJECTS)) {
        fields.tags.push(ALL_PROJECTS.into());
    }
    let is_widened = fields.tags.has(ALL_PROJECTS) && own.is_empty();
    if is_widened || old.iter().any(|old| !old.tags.has_project()) {
        return;
    }
    let mut projects: BTreeSet<String> = old.iter().flat_map(|old| old.tags.projects()).cloned().collect();
    // A fork's checkout has the old lesson's project, and a second tag that records the source.
    let is_elsewhere = source == ProjectSource::Checkout && !own.iter().any(|tag| projects.contains(tag));
    let is_same_environment = old.iter().all(|old| environment::is_same(&old.tags, &own));
    if !is_elsewhere && is_same_environment && projects.len() < MAX_PROJECTS {
        projects.extend(own.into_iter().take(2));
    }
    fields.tags.extend(projects);
}

/// A role is no text, so it is also inherited from the lessons among `all` that are not `readable`.
fn inherit_role(fields: &mut LessonDraft, stated: Option<Role>, all: &[Lesson], readable: &[&Lesson]) {
    let drafted = Role::of(&fields.tags);
    if readable.is_empty() && drafted == Some(Role::Rule) && !fields.tags.has_project() {
        fields.tags.push(ALL_PROJECTS.into());
    }
    // A rule that names no project is in no briefing.
    let has_briefing = fields.tags.has_project() || fields.tags.has(ALL_PROJECTS);
    let is_possible = |role: &Role| *role != Role::Rule || has_briefing;
    let is_readable_rule = readable.iter().any(|old| Role::of(&old.tags) == Some(Role::Rule));
    let inherited = all.iter().filter_map(|old| Role::of(&old.tags)).filter(|it| is_readable_rule || is_possible(it));
    let role = match (stated.filter(is_possible), inherited.min()) {
        (Some(stated), _) => Some(stated),
        // A reflection may find that a fact concerns only one subject.
        (None, Some(Role::Fact)) if drafted == Some(Role::Decision) => drafted,
        (None, Some(inherited)) => Some(inherited),
        (None, None) => drafted.filter(is_possible),
    };
    fields.tags.retain(|tag| Role::of(std::slice::from_ref(tag)).is_none());
    fields.tags.extend(role.map(|role| role.tag().to_owned()));
    if role == Some(Role::Rule) {
        fields.tags.retain(|tag| tag != ONE_SUBJECT_TAG);
    } else {
        fields.tags.retain(|tag| tag != ALL_PROJECTS);
    }
    // A pitfall enters the briefing without a role.
    let was_briefed = |old: &&Lesson| old.kind == LessonKind::Pitfall && old.tags.has_project();
    if role.is_none() && fields.kind == LessonKind::Strategy && readable.iter().any(was_briefed) {
        fields.kind = LessonKind::Pitfall;
    }
}

/// Applies on each path, system and package version, and in each of a team's repositories, where an old lesson did.
fn inherit_places(fields: &mut LessonDraft, stated: &Stated, old: &[&Lesson]) -> ApiResult<()> {
    let scopes: Vec<Scope> = old.iter().map(|old| Scope::of(old)).collect();
    let Some(first) = scopes.first() else { return Ok(()) };
    let has_paths = stated.scope.names_paths() || fields.tags.has(scope::PATHS_TAG);
    if !has_paths && scopes.iter().all(|old| !old.paths.is_empty()) {
        let paths: BTreeSet<_> = scopes.iter().flat_map(|old| &old.paths).map(|it| it.as_str().into()).collect();
        scope::set_paths(fields, &Vec::from_iter(paths))?;
    }
    let has_os = stated.scope.os_name().is_some() || scope::os_of(fields).is_some();
    if !has_os && first.os.is_some() && scopes.iter().all(|old| old.os == first.os) {
        scope::set_os(fields, first.os)?;
    }
    let has_package = stated.scope.package_name().is_some() || package_of(fields).is_some();
    if !has_package && first.package.is_some() && scopes.iter().all(|old| old.package == first.package) {
        scope::set_package(fields, first.package.as_ref())?;
    }
    let own = Scope::of(fields);
    let covered = old.iter().zip(&scopes).filter(|(_, old)| own.covers_places_of(old));
    let exceptions = covered.flat_map(|(old, _)| &old.tags).filter(|tag| scope::is_exception_tag(tag));
    fields.tags.extend(exceptions.take(MAX_INHERITED_EXCEPTIONS).cloned());
    Ok(())
}

/// Keeps the tags that say who may get a lesson, or who must.
fn inherit_marks(fields: &mut LessonDraft, old: &[&Lesson]) {
    let mut marks = vec![TEAM_TAG, PRIVATE_TAG, SAFETY_TAG];
    if !fields.tags.has(scope::PATHS_TAG) && Role::of(&fields.tags) != Some(Role::Rule) {
        marks.push(STANDING);
    }
    marks.retain(|mark| old.iter().any(|old| old.tags.has(mark)));
    fields.tags.extend(marks.into_iter().map(str::to_owned));
    for tag in old.iter().flat_map(|old| kind_of_work::work_tags(&old.tags)) {
        // The history needs a tag for each old lesson, and the role and the expiry may be added later.
        if kind_of_work::adds_work(&fields.tags, tag) && fields.tags.len() + old.len() + 3 < MAX_TAGS {
            fields.tags.push(tag.clone());
        }
    }
}

/// Comes for the phrases, errors and tasks that brought an old lesson.
fn inherit_triggers(fields: &mut LessonDraft, stated: &Stated, old: &[&Lesson]) -> ApiResult<()> {
    let is_rule = fields.class().is_instruction();
    let recovery = old.iter().find(|old| old.class().is_fix());
    let found_by_search = old.iter().find(|old| Role::of(&old.tags).is_none());
    // A rule is given whatever the task.
    if !is_rule && let Some(source) = recovery.or(found_by_search) {
        fields.tags.extend(recovery.map(|_| LessonMark::Fix.tag().to_owned()));
        inherit_subject(fields, source)?;
    }

    let mut phrases: Vec<&str> = old.iter().flat_map(|old| triggers::phrases(old)).collect();
    if phrases.len() + triggers::phrases(fields).count() > MAX_PHRASES || old.len() > 1 {
        // There is room for only a few, and a short phrase fires wherever one that contains it would.
        phrases.sort_by_key(|phrase| phrase.len());
        for phrase in &phrases {
            if !triggers::has_phrase_in(fields, phrase) {
                add_phrase(fields, phrase);
            }
        }
    }
    for phrase in phrases {
        add_phrase(fields, phrase);
    }

    fields.tags.sort();
    fields.tags.dedup();
    let errors: BTreeSet<&String> =
        old.iter().flat_map(|old| old.tags.errors()).filter(|it| !fields.tags.has(it)).collect();
    // A correction must not fail for want of room for its history. A merge can leave out some lessons instead.
    let room = if stated.is_rewording { usize::MAX } else { MAX_TAGS.saturating_sub(fields.tags.len() + old.len()) };
    fields.tags.extend(errors.into_iter().take(room).cloned());
    Ok(())
}

/// Fills in the condition and the task by which search has been finding `old`, unless they only repeat its advice.
fn inherit_subject(fields: &mut LessonDraft, old: &Lesson) -> ApiResult<()> {
    let is_same_advice = fields.content == old.content;
    let is_subject = |text: &str| !text.is_empty() && (is_same_advice || !begins_advice(text, old));
    let old_condition = condition(old);
    if condition(fields).is_empty() && is_subject(&old_condition) {
        let phrases: Vec<String> = triggers::phrases(fields).map(str::to_owned).collect();
        fields.applies_when = old_condition;
        if !phrases.iter().all(|phrase| add_phrase(fields, phrase)) {
            return Err(ApiError::bad_request("the phrases do not fit beside the old lesson's condition: give fewer"));
        }
    }
    let is_unsaid = |text: &str| text.is_empty() || begins_advice(text, fields);
    if !is_unsaid(&fields.task) || old.class().is_instruction() {
        return Ok(());
    }
    if is_subject(&old.task) {
        fields.task = old.task.clone();
    } else if old.task.is_empty() && !is_same_advice && is_subject(&old.title) && is_unsaid(&fields.title) {
        fields.task = old.title.clone();
    }
    Ok(())
}

/// Whether a tag is one that [`Teacher::replace`] adds.
pub(super) fn is_history_tag(tag: &str) -> bool {
    [SUPERSEDES_PREFIX, PROPOSES_PREFIX, FOLDS_PREFIX].iter().any(|prefix| tag.starts_with(prefix))
}

/// Whether a title, task or condition was derived from the lesson's advice.
fn begins_advice(text: &str, lesson: &LessonDraft) -> bool {
    !text.is_empty() && one_line(&lesson.content).starts_with(text.trim_end_matches(['.', '…']))
}
