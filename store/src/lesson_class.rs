//! What a stored lesson is: text, code or a case.
//!
//! The wire format has one type for all of them, so tags and domains mark the difference. Only this module spells those
//! marks. They are in signed lessons, so they never change.
//!
//! | class | stored as |
//! | --- | --- |
//! | [text](LessonClass::Text) | any lesson without the marks below |
//! | [routine](LessonClass::Routine) | a `Procedure` with the routine's tag |
//! | [case](LessonClass::Case) | a lesson with the case marker, whose domain gives its [kind](CaseKind) |
//!
//! Text and routines may also have [roles](LessonRoles), each of which is a tag of its own.

use folklore_protocol::{LessonDraft, LessonKind};

/// It has the form of a Vault token, so that redaction keeps it out of taught lessons. For the same reason, releases
/// that know no cases quarantine them.
const CASE_MARKER: &str = concat!("hvs", ".no-secret-upgrade-folklore-to-read-this");
const ROUTINE_TAG: &str = "routine";
const RULE_TAG: &str = "from-runs";
const PLAYBOOK_TAG: &str = "playbook";
const CHECK_TAG: &str = "playbook-check";
const FIX_TAG: &str = "recovery";
const INSTRUCTION_TAG: &str = "correction";
const DECISION_TAG: &str = "project-decision";
const FACT_TAG: &str = "project-fact";
const EPISODE_TAG: &str = "episode";
const POOLED_DOMAIN: &str = "pooled-case";
const REASON_DOMAIN: &str = "reason";

/// What a lesson is. [`Classified::class`] decodes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LessonClass {
    /// Advice that an agent reads.
    Text(LessonRoles),
    /// JavaScript that an agent's script calls. The title is the function's name, and the task is its description.
    Routine(LessonRoles),
    /// Evidence that travels like a lesson. No search for lessons finds it.
    Case(CaseKind),
    /// The case marker together with a routine's tag or a role, which no release writes.
    ///
    /// It must pass the guards of both. It is indexed as a case, so no search finds it. But redaction takes the marker
    /// out of a draft, so a guard that took it only for a case would let an agent teach code.
    Mixed {
        /// It would be a routine without the marker.
        is_routine: bool,
        /// The roles that it would have without the marker.
        roles: LessonRoles,
    },
}

/// The parts that text or a routine plays. Any combination may be stored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LessonRoles {
    /// See [`LessonMark::Rule`].
    pub is_rule: bool,
    /// See [`LessonMark::PlaybookPart`].
    pub is_playbook_part: bool,
    /// See [`LessonMark::Check`].
    pub is_check: bool,
    /// See [`LessonMark::Fix`].
    pub is_fix: bool,
    /// See [`LessonMark::Instruction`].
    pub is_instruction: bool,
    /// See [`LessonMark::Decision`].
    pub is_decision: bool,
    /// See [`LessonMark::Fact`].
    pub is_fact: bool,
    /// See [`LessonMark::Episode`].
    pub is_episode: bool,
}

/// What a [case](LessonClass::Case) holds. Its body may still be malformed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CaseKind {
    /// An [example](crate::example): a situation, and what was right there.
    Example,
    /// A graded case that a site has pooled with the bank's other members.
    Pooled,
    /// A person's reason for removing a rule.
    RemovalReason,
}

/// One mark of text or of a routine, for writers and for lookups in the catalogue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LessonMark {
    /// A writer has worked it out from many runs. A person's edit keeps the mark.
    Rule,
    /// It is in the playbook of an agent, a tool or a host. An imported or published part is no rule.
    PlaybookPart,
    /// A part of a playbook that was written to prevent a mistake. No other part takes its room.
    Check,
    /// It gives the fix for an error. A user may have chosen the same word as a tag, so a fix for one specific error also
    /// has that error's tag.
    Fix,
    /// A standing instruction from a user.
    Instruction,
    /// It concerns few tasks, so only its phrases or a matching task bring it up.
    Decision,
    /// It is about a project, and may enter its briefing, such as a set-up step or a dead end.
    Fact,
    /// A model wrote it about an episode.
    Episode,
    /// Its content is code.
    Routine,
}

/// Decodes the class of a lesson or a draft.
pub trait Classified {
    /// What it is.
    fn class(&self) -> LessonClass;
}

impl Classified for LessonDraft {
    fn class(&self) -> LessonClass {
        let roles = LessonRoles::of(&self.tags);
        let is_routine = self.kind == LessonKind::Procedure && self.tags.iter().any(|tag| tag == ROUTINE_TAG);
        let is_case = self.tags.iter().any(|tag| is_case_marker(tag));
        match (is_case, is_routine) {
            (false, false) => LessonClass::Text(roles),
            (false, true) => LessonClass::Routine(roles),
            (true, false) if roles == LessonRoles::default() => LessonClass::Case(CaseKind::of_domain(&self.domain)),
            (true, _) => LessonClass::Mixed { is_routine, roles },
        }
    }
}

impl LessonClass {
    /// Whether it is indexed, counted and given apart from lessons.
    pub fn is_case(self) -> bool {
        matches!(self, Self::Case(_) | Self::Mixed { .. })
    }

    /// Whether its content is code.
    pub fn is_routine(self) -> bool {
        matches!(self, Self::Routine(_) | Self::Mixed { is_routine: true, .. })
    }

    /// See [`LessonMark::Rule`].
    pub fn is_rule(self) -> bool {
        self.roles().is_rule
    }

    /// See [`LessonMark::PlaybookPart`].
    pub fn is_playbook_part(self) -> bool {
        self.roles().is_playbook_part
    }

    /// See [`LessonMark::Check`].
    pub fn is_check(self) -> bool {
        self.roles().is_check
    }

    /// See [`LessonMark::Fix`].
    pub fn is_fix(self) -> bool {
        self.roles().is_fix
    }

    /// See [`LessonMark::Instruction`].
    pub fn is_instruction(self) -> bool {
        self.roles().is_instruction
    }

    /// See [`LessonMark::Decision`].
    pub fn is_decision(self) -> bool {
        self.roles().is_decision
    }

    /// See [`LessonMark::Fact`].
    pub fn is_fact(self) -> bool {
        self.roles().is_fact
    }

    /// See [`LessonMark::Episode`].
    pub fn is_episode(self) -> bool {
        self.roles().is_episode
    }

    /// Whether it was offered about a project, without a request.
    pub fn is_fact_or_decision(self) -> bool {
        self.is_fact() || self.is_decision()
    }

    /// Whether it records what the user decided or ruled, rather than what an agent found out.
    pub fn is_users_word(self) -> bool {
        self.is_decision() || self.is_instruction()
    }

    /// Whether it is of a kind that models write: an episode's lesson, a fact or a decision.
    pub fn is_by_model(self) -> bool {
        self.is_episode() || self.is_fact_or_decision()
    }

    fn roles(self) -> LessonRoles {
        match self {
            Self::Text(roles) | Self::Routine(roles) | Self::Mixed { roles, .. } => roles,
            Self::Case(_) => LessonRoles::default(),
        }
    }
}

impl LessonRoles {
    /// The roles in a list of tags, such as those of a request that is no draft yet.
    pub fn of(tags: &[String]) -> Self {
        let mut roles = Self::default();
        for mark in tags.iter().filter_map(|tag| LessonMark::of_tag(tag)) {
            match mark {
                LessonMark::Rule => roles.is_rule = true,
                LessonMark::PlaybookPart => roles.is_playbook_part = true,
                LessonMark::Check => roles.is_check = true,
                LessonMark::Fix => roles.is_fix = true,
                LessonMark::Instruction => roles.is_instruction = true,
                LessonMark::Decision => roles.is_decision = true,
                LessonMark::Fact => roles.is_fact = true,
                LessonMark::Episode => roles.is_episode = true,
                LessonMark::Routine => {}
            }
        }
        roles
    }
}

impl CaseKind {
    fn of_domain(domain: &str) -> Self {
        match domain {
            POOLED_DOMAIN => Self::Pooled,
            REASON_DOMAIN => Self::RemovalReason,
            _ => Self::Example,
        }
    }

    /// Makes a draft a case of this kind. An example keeps its domain, which is its situation's group.
    pub fn mark(self, draft: &mut LessonDraft) {
        draft.tags.push(CASE_MARKER.into());
        match self {
            Self::Example => {}
            Self::Pooled => draft.domain = POOLED_DOMAIN.into(),
            Self::RemovalReason => draft.domain = REASON_DOMAIN.into(),
        }
    }
}

impl LessonMark {
    /// The mark that a tag spells, for code that filters a lesson's tags one by one.
    pub fn of_tag(tag: &str) -> Option<Self> {
        match tag {
            RULE_TAG => Some(Self::Rule),
            PLAYBOOK_TAG => Some(Self::PlaybookPart),
            CHECK_TAG => Some(Self::Check),
            FIX_TAG => Some(Self::Fix),
            INSTRUCTION_TAG => Some(Self::Instruction),
            DECISION_TAG => Some(Self::Decision),
            FACT_TAG => Some(Self::Fact),
            EPISODE_TAG => Some(Self::Episode),
            ROUTINE_TAG => Some(Self::Routine),
            _ => None,
        }
    }

    /// Adds the mark to a draft. Like any tag, it may be repeated there, and is stored once.
    pub fn mark(self, draft: &mut LessonDraft) {
        if self == Self::Routine {
            draft.kind = LessonKind::Procedure;
        }
        draft.tags.push(self.tag().into());
    }

    /// Its tag, for building a list of tags and for lookups in the catalogue's index of tags. That index has no cases. It
    /// does have text with a routine's tag, so check the class of what [`Self::Routine`] finds.
    pub const fn tag(self) -> &'static str {
        match self {
            Self::Rule => RULE_TAG,
            Self::PlaybookPart => PLAYBOOK_TAG,
            Self::Check => CHECK_TAG,
            Self::Fix => FIX_TAG,
            Self::Instruction => INSTRUCTION_TAG,
            Self::Decision => DECISION_TAG,
            Self::Fact => FACT_TAG,
            Self::Episode => EPISODE_TAG,
            Self::Routine => ROUTINE_TAG,
        }
    }
}

/// A lesson's tags without the case marker, which a scan would take for a credential.
pub fn without_case_marker(tags: &[String]) -> impl Iterator<Item = &String> {
    tags.iter().filter(|tag| !is_case_marker(tag))
}

fn is_case_marker(tag: &str) -> bool {
    tag == CASE_MARKER
}

#[cfg(test)]
mod tests {
    use LessonClass::{Case, Mixed, Routine, Text};
    use LessonKind::{Pitfall, Procedure, Strategy};

    use super::*;

    const MARKER: &str = concat!("hvs", ".no-secret-upgrade-folklore-to-read-this");
    const NONE: LessonRoles = LessonRoles {
        is_rule: false,
        is_playbook_part: false,
        is_check: false,
        is_fix: false,
        is_instruction: false,
        is_decision: false,
        is_fact: false,
        is_episode: false,
    };
    const RULE: LessonRoles = LessonRoles { is_rule: true, ..NONE };
    const PART: LessonRoles = LessonRoles { is_playbook_part: true, ..NONE };
    const LEARNED_PART: LessonRoles = LessonRoles { is_rule: true, ..PART };

    fn draft(kind: LessonKind, domain: &str, tags: &[&str]) -> LessonDraft {
        LessonDraft {
            kind,
            title: "Title".into(),
            applies_when: String::new(),
            not_when: String::new(),
            content: "Content".into(),
            task: String::new(),
            domain: domain.into(),
            tags: tags.iter().map(|tag| tag.to_string()).collect(),
        }
    }

    #[test]
    fn stored_marks_decode_to_their_class() {
        let table: &[(LessonKind, &str, &[&str], LessonClass)] = &[
            (Strategy, "", &[], Text(NONE)),
            (Procedure, "", &["project:shop", "Routine", "playbooks"], Text(NONE)),
            (Pitfall, "", &["from-runs"], Text(RULE)),
            (Strategy, "", &["playbook"], Text(PART)),
            (Strategy, "", &["from-runs", "playbook"], Text(LEARNED_PART)),
            (
                Strategy,
                "",
                &["from-runs", "playbook", "playbook-check"],
                Text(LessonRoles { is_check: true, ..LEARNED_PART }),
            ),
            (Strategy, "", &["playbook-check"], Text(LessonRoles { is_check: true, ..NONE })),
            (Strategy, "", &["recovery"], Text(LessonRoles { is_fix: true, ..NONE })),
            (Strategy, "", &["correction"], Text(LessonRoles { is_instruction: true, ..NONE })),
            (Strategy, "", &["project-decision"], Text(LessonRoles { is_decision: true, ..NONE })),
            (Strategy, "", &["project-fact"], Text(LessonRoles { is_fact: true, ..NONE })),
            (Strategy, "", &["episode"], Text(LessonRoles { is_episode: true, ..NONE })),
            (Procedure, "", &["routine"], Routine(NONE)),
            (Procedure, "", &["from-runs", "playbook", "routine"], Routine(LEARNED_PART)),
            (Procedure, "", &["expires:0:needs-scripts", "playbook", "routine"], Routine(PART)),
            (Strategy, "", &["playbook", "routine"], Text(PART)),
            (Strategy, "examples-00000000000000ff", &[MARKER], Case(CaseKind::Example)),
            (Strategy, "", &[MARKER, "routine"], Case(CaseKind::Example)),
            (Strategy, "pooled-case", &[MARKER], Case(CaseKind::Pooled)),
            (Strategy, "reason", &[MARKER], Case(CaseKind::RemovalReason)),
            (Strategy, "pooled-case", &[], Text(NONE)),
            (Strategy, "reason", &[], Text(NONE)),
            (Procedure, "", &[MARKER, "routine"], Mixed { is_routine: true, roles: NONE }),
            (Strategy, "pooled-case", &["from-runs", MARKER], Mixed { is_routine: false, roles: RULE }),
        ];
        for (kind, domain, tags, expected) in table {
            assert_eq!(draft(*kind, domain, tags).class(), *expected, "{kind:?} {domain} {tags:?}");
        }
    }

    #[test]
    fn a_lesson_with_the_marks_of_a_case_and_of_code_meets_the_guards_of_both() {
        let class = draft(Procedure, "", &[MARKER, "routine", "from-runs", "playbook"]).class();
        assert!(class.is_case() && class.is_routine() && class.is_rule() && class.is_playbook_part());
    }

    #[test]
    fn a_marked_draft_has_the_class_that_its_writer_meant() {
        for kind in [CaseKind::Example, CaseKind::Pooled, CaseKind::RemovalReason] {
            let mut case = draft(Strategy, "", &[]);
            kind.mark(&mut case);
            assert_eq!(case.class(), Case(kind));
            assert_eq!(without_case_marker(&case.tags).count(), 0);
        }
        let mut routine = draft(Strategy, "", &[]);
        for mark in [LessonMark::Routine, LessonMark::Rule, LessonMark::PlaybookPart] {
            mark.mark(&mut routine);
        }
        assert_eq!(routine.class(), Routine(LEARNED_PART));
    }
}
