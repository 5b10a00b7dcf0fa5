//! Holds dangerous lessons back until a person approves them.
//!
//! An approval names a lesson id, so it covers exactly the text that the person read. It is this node's own, or a
//! [curator's](crate::decisions) if the node accepts those.
//! A rule that this node's user wrote needs none, nor does a lesson that a model's [verdict](verdicts) has cleared.

mod judges;
mod lines;
mod needs;
mod routines;
mod verdicts;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::Arc,
    time::Instant,
};

use folklore_api::{ApiError, ApiResult, BankLabel, MIN_ID_PREFIX};
use folklore_config::{LessonSet, has_tokens, mailboxes::is_sandbox, private_files::HOOKS_DIR};
use folklore_fixes::tags::{RISKY_TAG, Tags};
use folklore_privacy::{PrivacyReason, is_automatic, pieces, private_values_of, routine::effective_words};
use folklore_protocol::{Evidence, Lesson, LessonDraft, LessonId, State};
use folklore_scope::{PACKAGE_LINE, PackageVersions, package_of};
use folklore_store::{
    learn::INDUCED_BY,
    lesson_class::{Classified, LessonMark},
    memo::Memo,
    redact::{Classes, fires},
    storage::bank::BankInfo,
};
use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::needs::Needs;
use super::{
    danger::{self, Danger},
    earlier_holds,
    findings::Findings,
    leftovers::Leftovers,
    library::Library,
    local_pins::Pins,
    shown::{given_text, shown_text},
    triggers,
};

const SCAN_BATCH: usize = 256;
/// The lessons whose danger is remembered. `tidy` reads up to 50,000 in a row, and would find none of them in a smaller cache.
const MAX_JUDGED: usize = 65_536;

/// The request of `POST /v1/hook/approve`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ApproveRequest {
    pub id: String,
    #[serde(default)]
    pub revoke: bool,
    /// Decide for this node only, even if it curates the lesson's bank. With `revoke`, it declines another site's routine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub local: bool,
    /// Only offer a suspended routine for another try. It approves nothing, and fails for a routine that is held.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retry: bool,
}

/// The response of `POST /v1/hook/approve`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Approval {
    #[serde(flatten)]
    pub lesson: HeldLesson,
    /// The banks for which this node decided as a curator. That reaches the members with `bank.accept_approvals`.
    #[serde(default)]
    pub banks: Vec<BankLabel>,
    /// Present if the lesson had waited on this node for a word that may be private: the bank that now has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_in: Option<BankLabel>,
    /// The banks in which this node decided for all members: about a proposal, or about a later version of a lesson that
    /// it has erased.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub proposed_in: Vec<BankLabel>,
}

/// A lesson that needs approval.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct HeldLesson {
    pub id: String,
    pub reason: String,
    /// All the text that an agent may be given.
    pub text: String,
    pub approved: bool,
}

/// The response of `GET /v1/hook/held`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct HeldLessons {
    pub(crate) lessons: Vec<HeldLesson>,
}

/// A daemon has one, and its clones share their caches.
#[derive(Clone)]
pub struct Approvals {
    library: Library,
    home: PathBuf,
    approved: LessonSet,
    /// The setting `bank.accept_approvals`.
    accepts_curators: bool,
    /// Whether a model judges the lessons of other nodes.
    screens: bool,
    /// Lessons that the user holds although a curator approved them, or a model cleared them.
    refused: LessonSet,
    /// Rules that look like the user's, but that an agent taught in its shell.
    taught_by_agent: LessonSet,
    /// Held lessons that the user has been told about.
    announced: LessonSet,
    scan: Arc<Mutex<Scan>>,
    /// By lesson, and by whether it was written automatically.
    judged: Arc<Memo<(LessonId, bool), Option<Danger>>>,
    /// Whether only a lesson's prose holds it, by the same key.
    only_prose: Arc<Memo<(LessonId, bool), bool>>,
    /// By lesson and approved version, whether all its danger is in lines of that version.
    covered: Arc<Memo<(LessonId, LessonId), bool>>,
    findings: Arc<Findings>,
    needs: Arc<Needs>,
    leftovers: Arc<Leftovers>,
}

/// The progress of the search for dangerous lessons. Lessons are immutable, so each is read once.
#[derive(Default)]
struct Scan {
    read: usize,
    dangerous: BTreeSet<LessonId>,
}

impl Approvals {
    pub fn new(home: &Path, library: Library, accepts_curators: bool, screens: bool) -> Self {
        let dir = home.join(HOOKS_DIR);
        let findings = Arc::new(Findings::open(home, || earlier_holds::find(home, &library, judged_text)));
        let approved = LessonSet(dir.join("approved"));
        Self {
            leftovers: Arc::new(Leftovers::new(library.clone(), approved.clone())),
            library,
            home: home.to_owned(),
            approved,
            accepts_curators,
            screens,
            refused: LessonSet(dir.join("refused")),
            taught_by_agent: LessonSet(dir.join("taught-by-agent")),
            announced: LessonSet(dir.join("announced-held")),
            scan: Arc::default(),
            judged: Arc::new(Memo::new(MAX_JUDGED)),
            only_prose: Arc::new(Memo::new(MAX_JUDGED)),
            covered: Arc::new(Memo::new(MAX_JUDGED)),
            findings,
            needs: Arc::default(),
        }
    }

    pub fn findings(&self) -> &Findings {
        &self.findings
    }

    pub fn needs(&self) -> &Needs {
        &self.needs
    }

    /// Notes that an agent or a merge here uses a lesson, or would. This node judges it unless its judges do.
    pub fn note_need(&self, id: LessonId) {
        if self.screens && !self.findings.has(&id) {
            self.needs.add(id);
        }
    }

    pub fn leftovers(&self) -> &Leftovers {
        &self.leftovers
    }

    pub fn announced(&self) -> &LessonSet {
        &self.announced
    }

    /// The lessons that a person has pinned to the briefings of this node.
    pub fn pins(&self) -> &Pins {
        &self.library.pins
    }

    /// Why the lesson must not be injected, if so.
    pub fn holds(&self, lesson: &Lesson) -> Option<Danger> {
        self.holds_for_danger(lesson)
            .or_else(|| self.library.holds_as_proposal(&lesson.id()).then_some(Danger::Proposed))
            .or_else(|| self.holds_as_foreign_code(lesson))
            .or_else(|| self.leftovers.holding(lesson).map(|_| Danger::Leftover))
    }

    /// Like [`Self::holds`], whether or not the lesson is a [proposal](crate::proposals), another's [routine](routines) or a
    /// [leftover](crate::leftovers).
    pub fn holds_for_danger(&self, lesson: &Lesson) -> Option<Danger> {
        let danger = self.danger(lesson)?;
        if self.is_approved(lesson) { None } else { Some(danger) }
    }

    /// Why the lesson needs approval on this node, if it does.
    pub fn danger(&self, lesson: &Lesson) -> Option<Danger> {
        let danger = self.inherent_danger(lesson)?;
        if self.is_users_rule(lesson) { None } else { Some(danger) }
    }

    /// The danger of the lesson itself, regardless of its author and of any approval.
    pub fn inherent_danger(&self, lesson: &Lesson) -> Option<Danger> {
        let is_automatic = self.is_automatic(lesson);
        let by_rules =
            self.judged.get_or_compute((lesson.id(), is_automatic), || danger_by_rules(lesson, is_automatic));
        let found_here = self.findings.danger(lesson.id(), by_rules);
        self.harm_by_verdict(&lesson.id()).map(Danger::Verdict).or(found_here)
    }

    fn is_only_prose(&self, lesson: &Lesson) -> bool {
        let is_automatic = self.is_automatic(lesson);
        self.only_prose.get_or_compute((lesson.id(), is_automatic), || {
            danger::is_only_prose(&judged_text(lesson.fields()), &lesson.tags) && !has_secret(lesson, is_automatic)
        })
    }

    fn is_automatic(&self, lesson: &Lesson) -> bool {
        let standing = self.library.catalogue.standing(&lesson.id(), None);
        standing.is_some_and(|(_, _, standing)| standing.evidence.iter().any(is_automatic))
    }

    /// Whether this node's user wrote the rule, with `teach` or in a prompt, and did not mark it as risky.
    fn is_users_rule(&self, lesson: &Lesson) -> bool {
        if !lesson.class().is_instruction() || lesson.class().is_episode() || lesson.tags.has(RISKY_TAG) {
            return false;
        }
        let is_users = |evidence: &Evidence| {
            let is_typed = evidence.induced_by == "person" && evidence.agent.is_empty();
            (is_typed || evidence.induced_by == INDUCED_BY) && evidence.credited_author().is_none()
        };
        let catalogue = &self.library.catalogue;
        let standings =
            catalogue.banks().into_iter().filter_map(|bank| catalogue.standing(&lesson.id(), Some(&bank.id)));
        let mut claims = standings.flat_map(|(_, _, standing)| standing.authors.into_iter().zip(standing.evidence));
        claims.any(|(author, evidence)| author == self.library.me && is_users(&evidence))
            && !self.taught_by_agent.contains(&lesson.id())
            && self.has_one_user()
            // Sandboxes from one disk image share a key, so the rule may be that of another sandbox's agent.
            && !is_sandbox(&self.home)
    }

    /// Every holder of a token writes as this node, so on such a node no rule is known to be its user's.
    fn has_one_user(&self) -> bool {
        !has_tokens(&self.home)
    }

    /// Approves an agent's wording of what the user said, if the user's own words have the same danger.
    pub fn approve_as_stated(&self, id: &LessonId, statement: &str) -> ApiResult<()> {
        let Some(lesson) = self.library.catalogue.lesson(id)? else { return Ok(()) };
        let stated = Danger::of(statement, &[]);
        let is_marked = Danger::of("", &lesson.tags).is_some();
        if stated.is_some() && stated == self.danger(&lesson) && !is_marked && self.has_one_user() {
            self.approved.insert(id)?;
        }
        Ok(())
    }

    /// Notes an agent's command. A rule that it taught with the `folklore` program is not the user's.
    pub fn note_command(&self, command: &str) -> ApiResult<()> {
        if !command.contains("folklore") || !pieces(command).any(|word| word == "teach" || word == "edit") {
            return Ok(());
        }
        // Quoting and redaction change the text a little, so three quarters of the words are enough.
        let words: BTreeSet<&str> = pieces(command).collect();
        for id in self.library.catalogue.tagged_ids(&[LessonMark::Instruction.tag()]) {
            let Some(rule) = self.library.catalogue.lesson(&id)? else { continue };
            let typed = pieces(&rule.content).filter(|word| words.contains(word)).count();
            if typed * 4 >= pieces(&rule.content).count() * 3 && self.inherent_danger(&rule).is_some() {
                self.taught_by_agent.insert_unsynced(&id)?;
            }
        }
        Ok(())
    }

    /// The dangerous lessons of all banks, approved or not.
    pub fn list(&self) -> ApiResult<HeldLessons> {
        self.scan(None);
        let mut found = BTreeMap::new();
        for bank in self.library.store.banks() {
            found.extend(self.in_bank(&bank)?);
        }
        Ok(HeldLessons { lessons: found.into_values().collect() })
    }

    /// A bank's dangerous lessons, as of the last [`Self::scan`]. Only its curators are shown those that approval
    /// would not make injectable.
    pub fn in_bank(&self, bank: &BankInfo) -> ApiResult<Vec<(LessonId, HeldLesson)>> {
        let catalogue = &self.library.catalogue;
        let mut found = Vec::new();
        let mut candidates = self.scan.lock().dangerous.clone();
        candidates.extend(catalogue.cached_ids(&bank.id));
        candidates.extend(self.findings.held());
        candidates.extend(self.library.routine_ids());
        candidates.extend(self.library.decisions(bank)?.verdicts.harmful.keys());
        for id in candidates {
            let state = catalogue.standing(&id, Some(&bank.id)).map(|(_, state, _)| state);
            if !matches!(state, None | Some(State::Withdrawn | State::Quarantined))
                && catalogue.kept_back_by(&id).is_none()
                && let Some(lesson) = catalogue.lesson(&id)?
                && let Some(held) = self.describe(&lesson)
            {
                found.push((id, held));
            }
        }
        if !self.library.curates(&bank.id) {
            found.retain(|(id, _)| catalogue.assess(&bank.id, id).is_some_and(|it| it.injectable(bank.is_public())));
        }
        Ok(found)
    }

    /// Checks new lessons until `deadline`, and returns whether none is left. Like recall, it skips unreadable ones.
    pub fn scan(&self, deadline: Option<Instant>) -> bool {
        loop {
            let mut scan = self.scan.lock();
            let ids = self.library.catalogue.ids_from(scan.read, SCAN_BATCH);
            let lessons = ids.iter().filter_map(|id| self.library.store.lesson(id).ok()?);
            scan.dangerous.extend(lessons.filter(|it| self.inherent_danger(it).is_some()).map(|it| it.id()));
            scan.read += ids.len();
            let is_complete = ids.len() < SCAN_BATCH;
            if is_complete || deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return is_complete;
            }
        }
    }

    /// The lesson that an approval names by its id or a prefix.
    pub fn find(&self, prefix: &str) -> ApiResult<Lesson> {
        if prefix.len() < MIN_ID_PREFIX {
            return Err(ApiError::bad_request(format!("give at least {MIN_ID_PREFIX} characters of the lesson id")));
        }
        let id = self.library.catalogue.find(prefix).map_err(|error| self.library.unresolved(error))?;
        self.library.catalogue.lesson(&id)?.ok_or_else(|| needs_no_approval(&id))
    }

    /// Fails unless the lesson needs approval. The user's own rule needs it only `for_members`.
    pub fn describe_for_approval(&self, lesson: &Lesson, for_members: bool) -> ApiResult<HeldLesson> {
        let danger = self.danger(lesson).or_else(|| if for_members { self.inherent_danger(lesson) } else { None });
        let danger = danger.or_else(|| self.doubt_about_source(lesson));
        let reason = danger.ok_or_else(|| needs_no_approval(&lesson.id()))?.to_string();
        Ok(HeldLesson { id: lesson.id().to_string(), reason, text: shown_text(lesson), approved: false })
    }

    /// Stores this node's own choice, which overrides a curator's approval and a model's verdict.
    pub fn set(&self, lesson: &Lesson, held: HeldLesson, approved: bool) -> ApiResult<HeldLesson> {
        let id = &lesson.id();
        if approved {
            self.approved.insert(id)?;
            self.refused.remove(id)?;
        } else {
            let may_be_cleared = self.has_harmless_verdict(id) || self.awaits_verdict(lesson);
            if self.is_approved_by_curator(id) || may_be_cleared || self.has_only_approved_lines(lesson) {
                self.refused.insert(id)?;
            }
            self.approved.remove(id)?;
        }
        self.leftovers.note_approval();
        Ok(HeldLesson { approved, ..held })
    }

    fn is_approved(&self, lesson: &Lesson) -> bool {
        let id = &lesson.id();
        let needs_none = || self.is_cleared(lesson) || self.has_only_approved_lines(lesson);
        self.has_approved(id) || (needs_none() && !self.refused.contains(id))
    }

    /// Whether a person's approval of the lesson counts here. It needs no text.
    pub(crate) fn has_approved(&self, id: &LessonId) -> bool {
        self.approved.contains(id) || (self.is_approved_by_curator(id) && !self.refused.contains(id))
    }

    /// Whether this node accepts a curator's approval of the lesson. One that cannot be read releases nothing.
    fn is_approved_by_curator(&self, id: &LessonId) -> bool {
        let approves = |bank: &BankInfo| {
            let decisions = self.library.decisions(bank);
            let decisions = decisions.inspect_err(|error| tracing::warn!(%error, "cannot read a bank's approvals"));
            decisions.is_ok_and(|it| it.approvals.contains_key(id)) && self.library.catalogue.teaches(&bank.id, id)
        };
        self.accepts_curators && self.library.store.banks().iter().any(approves)
    }

    /// Returns `None` for a harmless lesson.
    pub fn describe(&self, lesson: &Lesson) -> Option<HeldLesson> {
        let danger = self.danger(lesson).or_else(|| self.doubt_about_source(lesson))?;
        Some(HeldLesson {
            id: lesson.id().to_string(),
            reason: danger.to_string(),
            text: shown_text(lesson),
            approved: self.holds_for_danger(lesson).is_none() && self.holds_as_foreign_code(lesson).is_none(),
        })
    }
}

fn needs_no_approval(id: &LessonId) -> ApiError {
    ApiError::not_found(format!(
        "lesson {id} needs no approval; `folklore review` lists what is pending review, and why"
    ))
}

/// Why every node holds the lesson until it is approved, if so.
pub fn danger_by_rules(lesson: &Lesson, is_automatic: bool) -> Option<Danger> {
    let danger = Danger::of(&judged_text(lesson.fields()), &lesson.tags);
    danger.or_else(|| has_secret(lesson, is_automatic).then_some(Danger::ContainsSecret))
}

/// The [`given_text`], with only the versions of the generated line that names a package. That line would read as advice
/// to do without, say, `cors`.
///
/// The rules would read a routine's keywords and names as English. They get only its own words.
fn judged_text(lesson: &LessonDraft) -> String {
    if lesson.class().is_routine() {
        return effective_words(&lesson.task, &lesson.content);
    }
    let package = package_of(lesson).and_then(|text| text.parse::<PackageVersions>().ok());
    let Some(package) = package else { return given_text(lesson) };
    let generated = format!("{PACKAGE_LINE}{package}`");
    let lines = lesson.not_when.lines().map(|line| if line == generated { package.range.as_str() } else { line });
    given_text(&LessonDraft { not_when: Vec::from_iter(lines).join("\n"), ..lesson.clone() })
}

/// Whether `doctor --secrets` reports a credential in the lesson.
fn has_secret(lesson: &Lesson, is_automatic: bool) -> bool {
    let shown = triggers::without_phrases(lesson.fields());
    let reasons = private_values_of(&shown, is_automatic || folklore_workspace::notes::is_note(&shown.tags));
    reasons.iter().any(|reason| *reason <= PrivacyReason::Opaque)
        || fires(&judged_text(lesson.fields()), Classes::CREDENTIAL).is_some()
}
