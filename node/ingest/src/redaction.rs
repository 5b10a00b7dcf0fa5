//! Decides which values of a run its lessons must not repeat in a bank, and takes them out.

use folklore_fixes::tags::REASONING_TRACE;
use folklore_privacy::{
    PromptAndTools, Redactions, RunPolicy, Strictness, Supplied, placeholder, public, recorded_name, routine,
};
use folklore_protocol::{BankId, Evidence, Lesson, LessonDraft};
use folklore_scope::personal;
use folklore_store::{learn::Draft, lesson_class::Classified, run::Run};

use super::{
    commit::Ingest,
    damage::{self, RedactionLoss},
    error::Result,
    waiting::WaitingLesson,
};

/// Redacts lessons for the readers of a bank.
pub struct Redaction<'a> {
    pub(crate) ingest: &'a Ingest,
}

impl Redaction<'_> {
    /// The policy of a run whose lessons go to `bank`.
    pub fn policy(&self, bank: &BankId, run: &Run) -> RunPolicy {
        RunPolicy::of(run, self.ingest.library.bank_use(bank))
    }

    /// The values of `runs` that their policies keep out of the lessons of `bank`.
    pub fn supplied<'r>(&self, bank: &BankId, runs: impl IntoIterator<Item = &'r Run>) -> Supplied {
        let mut supplied = Supplied::default();
        for run in runs {
            supplied.read(self.policy(bank, run).caller, &run.task, &run.steps);
            if let Some(info) = recorded_name(run).and_then(|name| self.ingest.store.run_info(name).ok())
                && self.may_lack_prompt(bank, info.began_ms)
            {
                supplied.assume_prompted(&run.steps);
            }
        }
        supplied
    }

    /// A model's lesson as [`Self::teach`] would store it.
    pub fn preview(&self, bank: &BankId, draft: Draft) -> Result<Lesson> {
        Ok(self.withhold(bank, draft, Supplied::default(), &mut Redactions::default())?.0)
    }

    pub(crate) fn withhold(
        &self,
        bank: &BankId,
        draft: Draft,
        supplied: Supplied,
        redactions: &mut Redactions,
    ) -> Result<(Lesson, Evidence)> {
        let (mut draft, supplied) = self.for_redaction(bank, draft, supplied);
        if !supplied.is_approved() {
            self.remove_personal_details(bank, &mut draft.fields, redactions);
        }
        damage::redact_whole(draft, &supplied, redactions)
    }

    /// Takes people's addresses and dates of birth out of a lesson under strict redaction, as in a team's repository.
    /// A new fleet's lessons lose their customers' identifiers instead, and may need an address, such as that for returns.
    pub(crate) fn remove_personal_details(&self, bank: &BankId, draft: &mut LessonDraft, redactions: &mut Redactions) {
        let strictness = self.ingest.library.strictness(bank);
        let is_strict = matches!(strictness, Strictness::CustomerData | Strictness::CorrectionWords);
        if is_strict && !personal::is_personal(draft) && !draft.class().is_routine() {
            redactions.remove_personal_details(draft);
        }
    }

    /// A draft for the readers of `bank`, and all values that it must not repeat there.
    pub(crate) fn for_redaction(&self, bank: &BankId, draft: Draft, mut supplied: Supplied) -> (Draft, Supplied) {
        self.ingest.values.recent().add_to(&mut supplied);
        let draft = Draft { fields: self.for_readers(bank, draft.fields, &draft.evidence), ..draft };
        let supplied = self.unknown_to_readers(bank, &draft.fields, supplied);
        (draft, supplied)
    }

    /// A lesson as the readers of `bank` may see it.
    pub(crate) fn for_readers(&self, bank: &BankId, draft: LessonDraft, evidence: &Evidence) -> LessonDraft {
        match self.public_writer(bank) {
            Some(writer) => writer.publishes(draft, evidence),
            None => draft,
        }
    }

    /// `supplied`, without what the readers of a lesson in `bank` have. Those of a public bank have nothing.
    pub(crate) fn unknown_to_readers(&self, bank: &BankId, lesson: &LessonDraft, mut supplied: Supplied) -> Supplied {
        supplied.set_strictness(self.ingest.library.strictness(bank));
        if self.ingest.library.is_fleet_bank(bank) {
            supplied.set_fleet();
        }
        if lesson.tags.iter().any(|tag| tag == REASONING_TRACE) {
            let texts = [&lesson.title, &lesson.applies_when, &lesson.not_when, &lesson.content];
            supplied.keep_constants(&texts.map(String::as_str).join("\n"));
        }
        if self.ingest.is_public(bank) {
            supplied
        } else if lesson.class().is_routine() {
            self.ingest.origins.unknown_to_readers(bank, &routine::in_words(lesson), supplied)
        } else {
            self.ingest.origins.unknown_to_readers(bank, lesson, supplied)
        }
    }

    /// Remembers the system prompt and the tools of a conversation whose lessons go to `bank`.
    pub fn note_operator(&self, bank: BankId, text: &PromptAndTools) {
        self.ingest.origins.note_operator(bank, text, self.ingest.library.has_examples(&bank), self.ingest.now_ms());
    }

    /// Masks the credentials of the system prompts of a bank that keeps examples.
    pub fn mask_operator_secrets(&self, bank: &BankId, text: &mut String) {
        if let Some(operator) = self.ingest.origins.operator(bank) {
            operator.mask_secrets(text);
        }
    }

    /// Notes that a conversation whose lessons go to `bank` has arrived without its system prompt.
    pub fn note_lost_prompt(&self, bank: BankId) {
        self.ingest.origins.note_lost_prompt(bank, self.ingest.now_ms());
    }

    /// Whether redaction may lack the system prompt of a run that began at `began_ms`. For a public bank it has none.
    pub fn may_lack_prompt(&self, bank: &BankId, began_ms: u64) -> bool {
        self.ingest.origins.may_lack_prompt(bank, began_ms) || self.ingest.is_public(bank)
    }

    /// `None` for a private bank.
    pub fn public_writer(&self, bank: &BankId) -> Option<public::PublicRole> {
        if !self.ingest.is_public(bank) {
            return None;
        }
        Some(if self.ingest.library.curates(bank) {
            public::PublicRole::Curator
        } else {
            public::PublicRole::Contributor
        })
    }

    /// `None` if agents would get the whole lesson.
    pub fn damage(&self, bank: &BankId, draft: &Draft, supplied: &Supplied) -> Option<RedactionLoss> {
        let (draft, supplied) = self.for_redaction(bank, draft.clone(), supplied.clone());
        RedactionLoss::of(draft, &supplied)
    }

    /// Unmasks the labels of the bank's system prompts in texts that a model is about to read.
    pub fn restore_labels<'t>(&self, bank: &BankId, texts: impl Iterator<Item = &'t mut String>) {
        let Some(operator) = self.ingest.origins.operator(bank) else { return };
        for text in texts {
            *text = operator.restore_labels(text);
        }
    }

    /// A lesson that needs `words`, as it waits for a person. The caller adds where it came from and where it goes.
    pub fn waiting_lesson(&self, bank: BankId, draft: Draft, supplied: Supplied, words: Vec<String>) -> WaitingLesson {
        let (draft, mut supplied) = self.for_redaction(&bank, draft, supplied);
        let mut declared = supplied.clone();
        declared.set_strictness(Strictness::SecretsOnly);
        let is_whole_if_declared = RedactionLoss::of(draft.clone(), &declared)
            .is_none_or(|damage| damage.words.is_empty())
            && !words.iter().any(|word| placeholder::occurs_in(word));
        let Draft { mut fields, mut evidence } = draft;
        supplied.keep_words(&words);
        // A routine waits whole. Its writer has left out any with a credential.
        if !fields.class().is_routine() {
            Redactions::default().withhold(&mut fields, &mut evidence, &supplied);
        }
        supplied.mark_kept_answers(&mut fields);
        WaitingLesson {
            bank,
            fields,
            evidence,
            words,
            is_whole_if_declared,
            placement: None,
            sources: Vec::new(),
            only_read: Vec::new(),
            import_stamp_ms: None,
            line: None,
            concern: None,
            discarded_ms: None,
        }
    }
}
