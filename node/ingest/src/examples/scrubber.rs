//! Removes a run's secrets from its situations, and refuses an answer that would not arrive as it was given.

use std::collections::HashMap;

use folklore_api::NoExample;
use folklore_fixes::step::{message_action, message_words};
use folklore_formats::page;
use folklore_privacy::{
    Caller, Redactions, Strictness, Supplied, altered, id_markers, placeholder, replace_value, strip_injected,
    without_markers,
};
use folklore_protocol::{Evidence, LessonDraft, LessonKind};
use folklore_recall::shared_form;
use folklore_store::{
    example::{Example, Hidden, INDUCED_BY, MAX_ANSWER_BYTES, Situation, action_text, without_thinking},
    run::Step,
};

/// How an import or a trace records media, of which it has no hash.
const UNSEEN_MEDIA: [&str; 3] = ["[image]", "[audio]", "[file]"];

/// Removes the secrets of one run from its texts, also where they recur without the words that gave them away.
pub(super) struct Scrubber {
    supplied: Supplied,
    typed_passwords: Vec<String>,
    pub redactions: Redactions,
    /// Successive steps share most of their texts.
    done: HashMap<String, String>,
}

impl Scrubber {
    pub fn new(task: &str, steps: &[Step]) -> Self {
        let mut supplied = Supplied::of_work(Caller::Team, task, steps);
        supplied.set_strictness(Strictness::SecretsOnly);
        let typed_passwords = steps.iter().flat_map(|step| page::typed_passwords(&step.action)).collect();
        Self { supplied, typed_passwords, redactions: Redactions::default(), done: HashMap::new() }
    }

    /// `action` is a message or a call, as in a step.
    pub fn example(&mut self, raw: &Situation, action: &str, project: Option<&String>) -> Result<Example, NoExample> {
        let answer = self.whole_answer(action)?;
        if has_unseen_media(&raw.prompt) {
            return Err(NoExample::Unseen);
        }
        let mut situation = shared_form(raw, |text| self.scrub(text));
        if situation.prompt.is_empty() {
            return Err(NoExample::Empty);
        }
        if placeholder::ranges(&situation.prompt).len() > id_markers(&raw.prompt).count() {
            // A secret gets no hash, which would confirm a guess. Different answers then stand for different secrets.
            situation.hidden.values = Hidden::hash([&situation.hidden.values.to_string(), action_text(&answer)]);
        }
        Ok(Example::new(situation, answer, project.cloned()))
    }

    fn whole_answer(&mut self, action: &str) -> Result<String, NoExample> {
        let words = message_words(action).map(without_thinking);
        let text = words.unwrap_or(action).trim();
        if text.len() > MAX_ANSWER_BYTES {
            return Err(NoExample::LongAnswer);
        }
        if text.is_empty() {
            return Err(NoExample::Empty);
        }
        let text = text.replace("\r\n", "\n");
        if altered::is_marked(&text) || altered::would_change(&text) {
            return Err(NoExample::Characters);
        }
        if placeholder::occurs_in(&text) || self.scrub(&text) != text {
            return Err(NoExample::Redacted);
        }
        let portable = page::by_label(&text).ok_or(NoExample::Unseen)?;
        Ok(if words.is_some() { message_action(&portable) } else { portable })
    }

    pub fn scrub(&mut self, text: &str) -> String {
        if let Some(clean) = self.done.get(text) {
            return clean.clone();
        }
        let mut draft = LessonDraft {
            kind: LessonKind::Strategy,
            title: String::new(),
            applies_when: String::new(),
            not_when: String::new(),
            content: text.to_owned(),
            task: String::new(),
            domain: String::new(),
            tags: Vec::new(),
        };
        strip_injected(&mut draft.content);
        for password in &self.typed_passwords {
            draft.content = replace_value(&draft.content, password, &placeholder::of_kind("password"));
        }
        self.redactions.withhold(&mut draft, &mut Evidence::told(INDUCED_BY), &self.supplied);
        let clean = without_markers(&draft.content);
        self.done.insert(text.to_owned(), clean.clone());
        clean
    }
}

pub(super) fn has_unseen_media(text: &str) -> bool {
    text.lines().any(|line| UNSEEN_MEDIA.contains(&line))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_and_injected_text_leave_the_task_and_an_answer_with_either_is_refused() {
        let task =
            "My password is Zq7vK2mXp9wL. Log me in.\nBEGIN FOLKLORE (x)\n| Task: other\n\n| Answer: y\nEND FOLKLORE";
        let example = |answer| Scrubber::new(task, &[]).example(&Situation::new(task), answer, None);
        let text = format!("{:?}", example("respond: <think>An other way?</think> Done.").unwrap());
        assert!(text.contains("Log me in") && !text.contains("Zq7vK2") && !text.contains("other"), "{text}");
        assert_eq!(example("respond: I used Zq7vK2mXp9wL"), Err(NoExample::Redacted));
        assert_eq!(example("respond: a\u{200c}b"), Err(NoExample::Characters));
        assert_eq!(example("click('19')"), Err(NoExample::Unseen));
    }
}
