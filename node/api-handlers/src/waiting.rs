//! The service for lessons that wait because redaction would take a word that their model calls essential, and for
//! the doubtful lines of playbooks.

use std::sync::Arc;

use folklore_api::{self as api, ApiError, ApiResult, Check, MIN_ID_PREFIX, short_id};
use folklore_banks::{Banks, is_within};
use folklore_ingest::{Destination, Ingest, Teacher, WaitingLesson, waiting::DISCARDED_DIR};
use folklore_privacy::{Strictness, placeholder};
use folklore_recall::{Approval, ApproveRequest, HeldLesson, given_text, triggers, wording::bank_argument};
use folklore_store::{lesson_class::Classified, storage::bank::BankInfo};
use folklore_workspace::project;
use folklore_writer::LessonWriter;

use super::curation::Curation;

#[derive(Clone)]
pub struct Waiting {
    pub(crate) banks: Arc<Banks>,
    pub(crate) ingest: Ingest,
    pub(crate) teacher: Teacher,
    pub(crate) lesson_writer: LessonWriter,
    pub(crate) curation: Curation,
}

impl Waiting {
    /// The entries for `review`. They show words that may be a customer's, so only an approver may see them.
    pub fn review_items(&self, request: &api::ReviewRequest) -> ApiResult<Vec<api::ReviewItem>> {
        let only = self.banks.search_filter(request.bank.as_deref())?;
        let mut visible = self.visible()?;
        visible.retain(|(bank, _)| is_within(&self.banks.store, only, &bank.id));
        if let Some(name) = &request.agent {
            visible.retain(|(_, lesson)| self.ingest.library().agents.is_called(&lesson.all_tags(), name));
        }
        visible.into_iter().map(|(bank, lesson)| self.review_item(&bank, lesson)).collect()
    }

    fn review_item(&self, bank: &BankInfo, lesson: WaitingLesson) -> ApiResult<api::ReviewItem> {
        let id = lesson.id().to_string();
        let line = match self.teacher.destination(&lesson)? {
            Destination::Itself => None,
            Destination::Line { into, inserted } => {
                Some(api::WaitingLine { lesson: Some(into.lesson.id().to_string()), replaces: inserted.replaced })
            }
            Destination::Removed => Some(api::WaitingLine { lesson: None, replaces: Vec::new() }),
        };
        let (actions, remedy) = if line.as_ref().is_some_and(|it| it.lesson.is_none()) {
            (Vec::new(), format!("Its lesson was removed. Drop the line with `folklore forget {}`.", short_id(&id)))
        } else {
            (vec!["approve".into()], self.remedy(bank, &lesson))
        };
        Ok(api::ReviewItem {
            bank: bank.into(),
            reason: reason(&lesson),
            text: shown_text(&lesson),
            is_routine: lesson.fields.class().is_routine(),
            may_decline: false,
            approved: false,
            held_words: None,
            awaits_verdict: false,
            project: project::main_name(lesson.placement.as_ref().map_or(&lesson.fields.tags, |it| &it.projects)),
            agent_name: self.ingest.library().agents.name_of(&lesson.fields.tags),
            actions,
            proposal: None,
            conflict: None,
            finding: None,
            better_version: None,
            stopped: false,
            erased: None,
            remedy: Some(remedy),
            private_words: lesson.words,
            waiting: true,
            line,
            id,
        })
    }

    fn remedy(&self, bank: &BankInfo, lesson: &WaitingLesson) -> String {
        let id = lesson.id().to_string();
        let short = short_id(&id);
        if lesson.concern.is_some() {
            return format!(
                "If agents should follow it, and nothing in it is private, share it with `folklore approve {short}`. \
                 Otherwise drop it with `folklore forget {short}`."
            );
        }
        if has_lost_its_words(lesson) {
            let write = match lesson.placement.as_ref().and_then(|placement| placement.replaces) {
                Some((old, _)) => {
                    format!(
                        "change the lesson that agents still get with `folklore edit {}`",
                        short_id(&old.to_string())
                    )
                }
                None => "write the lesson with `folklore teach`".to_owned(),
            };
            return format!(
                "If the missing word is not private, {write}. Drop this one with `folklore forget {short}`, or share it \
                 without the word with `folklore approve {short}`."
            );
        }
        let mut remedy = format!(
            "If nothing in it is private, share it with `folklore approve {short}`. Otherwise drop it with \
             `folklore forget {short}`."
        );
        if let Some(how) = self.how_to_declare(bank) {
            remedy += &format!(" {how}.");
        }
        remedy
    }

    /// Stores the waiting lesson that the request names, with all its words. `None` if it names none.
    pub fn approve(&self, request: &ApproveRequest) -> ApiResult<Option<Approval>> {
        let Some((bank, lesson)) = self.find(&request.id)? else { return Ok(None) };
        if request.revoke || request.local || request.retry {
            return Err(ApiError::bad_request(format!(
                "this lesson is in no bank yet: share it with `folklore approve {0}`, or drop it with `folklore forget {0}`",
                request.id
            )));
        }
        // Two changes of one lesson at the same time would be rivals.
        let _paused = self.lesson_writer.pause();
        let destination = self.teacher.destination(&lesson)?;
        let has_unread_lines =
            matches!(&destination, Destination::Line { into, .. } if self.teacher.awaits_person(into));
        let id = self.teacher.release(&lesson)?;
        self.lesson_writer.note_approval(&lesson.id(), id)?;
        let mut banks = Vec::new();
        if !has_unread_lines {
            let is_part = matches!(destination, Destination::Line { .. }) || lesson.fields.class().is_routine();
            if is_part && !self.teacher.is_usable(&id, &bank.id) {
                banks = self.curation.approve(&ApproveRequest { id: id.to_string(), ..*request })?.banks;
                self.teacher.fallbacks().refresh_after_approval();
                self.teacher.replace_proposed(&id)?;
            }
            self.teacher.accept_released(&bank.id, id)?;
        }
        let lesson =
            HeldLesson { id: id.to_string(), reason: reason(&lesson), text: shown_text(&lesson), approved: true };
        Ok(Some(Approval { lesson, banks, stored_in: Some((&bank).into()), proposed_in: Vec::new() }))
    }

    /// Ends the wait of the lesson with this id or prefix, and says what is left. The writer cannot offer a rule again.
    pub fn discard(&self, prefix: &str) -> ApiResult<Option<api::ForgetResponse>> {
        let Some((_, lesson)) = self.find(prefix)? else { return Ok(None) };
        self.lesson_writer.follow_discarding(&lesson)?;
        let _paused = self.lesson_writer.pause();
        let mut left = Vec::new();
        // An erasure may have taken it meanwhile.
        if lesson.fields.class().is_rule() && self.find(prefix)?.is_some() {
            self.ingest.waiting().note_discarded(&lesson, self.ingest.now_ms())?;
            left.push(format!(
                "{DISCARDED_DIR} keeps a copy, so that the learning model cannot offer it again: 'folklore runs drop \
                 --words' erases that"
            ));
        }
        self.lesson_writer.note_rejection(&lesson.id())?;
        self.ingest.waiting().remove(&lesson.id())?;
        Ok(Some(api::ForgetResponse { id: lesson.id().to_string(), erased: true, left, ..Default::default() }))
    }

    /// For `doctor`.
    pub fn checks(&self) -> ApiResult<Vec<Check>> {
        let waiting = self.visible()?;
        let mut checks = Vec::new();
        for bank in self.banks.all() {
            checks.extend(self.check_left_out(&bank));
            let count = waiting.iter().filter(|(of, _)| of.id == bank.id).count();
            if count == 0 {
                continue;
            }
            let lessons = if count == 1 {
                "1 lesson is pending review".to_owned()
            } else {
                format!("{count} lessons are pending review")
            };
            let has_words = waiting.iter().any(|(of, lesson)| of.id == bank.id && !lesson.words.is_empty());
            let why = if has_words {
                "redaction would take an essential word"
            } else {
                "a person must read a playbook's line first"
            };
            let mut detail =
                format!("{lessons} for bank {}, because {why}: decide with `folklore review`", bank_argument(&bank));
            let may_declaring_help = waiting.iter().any(|(of, lesson)| of.id == bank.id && !has_lost_its_words(lesson));
            if may_declaring_help && let Some(how) = self.how_to_declare(&bank) {
                detail += &format!(". {how}");
            }
            checks.push(Check::new("redaction", false, detail));
        }
        Ok(checks)
    }

    /// Never fails, because a total cannot be mended.
    fn check_left_out(&self, bank: &BankInfo) -> Option<Check> {
        let totals = self.ingest.left_out().totals(&bank.id);
        if totals.is_empty() {
            return None;
        }
        let parts =
            Vec::from_iter(totals.iter().map(|(reason, count)| format!("{count} because {}", reason.explanation())));
        let detail = format!("lessons for bank {}: {}. See 'folklore why RUN'", bank_argument(bank), parts.join("; "));
        Some(Check::new("left out", true, detail))
    }

    fn how_to_declare(&self, bank: &BankInfo) -> Option<String> {
        let strictness = self.ingest.library().strictness(&bank.id);
        if !self.ingest.library().may_relax_redaction(bank) || !strictness.removes_customer_data() {
            return None;
        }
        let policy = format!("folklore bank policy {}", bank_argument(bank));
        let mut how = format!(
            "If the bank's runs hold no customers' data, its owner can say so once with `{policy} --customer-data no`"
        );
        if strictness == Strictness::CustomerData && !bank.is_public() {
            how +=
                &format!(". After `{policy} --correction-words yes`, new lessons keep a correction's ordinary words");
        }
        if strictness == Strictness::CorrectionWords {
            how += &format!(
                ". After `{policy} --customer-data identifiers`, new lessons lose only names, ids and contact details"
            );
        }
        Some(how)
    }

    fn find(&self, prefix: &str) -> ApiResult<Option<(BankInfo, WaitingLesson)>> {
        if prefix.len() < MIN_ID_PREFIX {
            return Ok(None);
        }
        let mut found = self.visible()?;
        found.retain(|(_, lesson)| lesson.id().to_string().starts_with(prefix));
        if found.len() > 1 || found.len() == 1 && self.banks.catalogue.find(prefix).is_ok() {
            return Err(ApiError::bad_request(format!("several lessons begin with {prefix}: give more of the id")));
        }
        Ok(found.pop())
    }

    /// The waiting lessons of the caller's banks.
    fn visible(&self) -> ApiResult<Vec<(BankInfo, WaitingLesson)>> {
        let banks = self.banks.all();
        let with_bank =
            |lesson: WaitingLesson| Some((banks.iter().find(|bank| bank.id == lesson.bank)?.clone(), lesson));
        Ok(self.ingest.waiting().all()?.into_iter().filter_map(with_bank).collect())
    }
}

/// Whether a lesson waits only for placeholders. Neither an approval nor a bank's policy brings their words back.
fn has_lost_its_words(lesson: &WaitingLesson) -> bool {
    lesson.words.iter().all(|word| placeholder::occurs_in(word))
}

pub(crate) fn reason(lesson: &WaitingLesson) -> String {
    let words: Vec<String> = lesson.words.iter().map(|word| format!("\"{word}\"")).collect();
    let mut reasons = Vec::from_iter(lesson.concern.iter().map(|concern| format!("it {concern}")));
    if !words.is_empty() {
        reasons.push(format!("its model needs {}, which may be private", words.join(", ")));
    }
    reasons.join("; ")
}

/// All that an approval shares, apart from what redaction has passed.
fn shown_text(lesson: &WaitingLesson) -> String {
    let mut text = given_text(&lesson.fields);
    let phrases: Vec<&str> = triggers::phrases(&lesson.fields).collect();
    if !phrases.is_empty() {
        text += &format!("\nGiven when: {}", phrases.join("; "));
    }
    text
}
