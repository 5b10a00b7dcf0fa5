//! Finds the places in a request for the texts of its conversation.
//!
//! A text follows its turn. Only its [leading](Leading) part, which all runs of the agent share, comes before a prompt.

use std::sync::Arc;

use folklore_client::ModelContext;
use folklore_events::Leading;
use folklore_privacy::resolve_references;

use super::{cache_marks::ClientMarks, call::Call, history::Additions, splice::Spot};

/// A prompt that is rebuilt at each step gets the first text that was added, and this many of the latest.
const REPEATED_TEXTS: usize = 3;

/// Decides how a new text joins the turn at `at`. That holds for the whole conversation, wherever the client's marks go.
pub(crate) fn place(call: &Call<'_>, at: usize, text: &mut ModelContext) {
    let Some(leading) = &mut text.leading else { return };
    if call.start_of_prompt(at).is_some() {
        leading.is_own_part = ClientMarks::of(call.request).allows_marks();
    } else {
        text.leading = None;
    }
}

pub(crate) fn spots(call: &Call<'_>, additions: &Additions) -> Vec<(Spot, Arc<str>)> {
    let mut texts = Vec::new();
    for (at, added) in additions {
        if let Some(end) = call.spot(*at) {
            texts.extend(added.iter().map(|text| (*at, end, text)));
        }
    }
    if call.is_rebuilt() && texts.len() > 1 + REPEATED_TEXTS {
        texts.drain(1..texts.len() - REPEATED_TEXTS);
    }
    let resolved = |text: &str| Arc::<str>::from(resolve_references(text, || call.request.system_text()));
    let mut spots = Vec::new();
    let mut first_start = None;
    for (at, end, added) in texts {
        let mut rest = &*added.text;
        if let Some(news) = without_known_start(additions, added) {
            rest = news.trim_start();
        } else if let Some(leading) = added.leading
            && let Some((before, after)) = rest.split_at_checked(leading.bytes)
            && let Some(start) = start_for(call, at, leading, &mut first_start)
        {
            spots.push((start, resolved(before)));
            rest = after.trim_start();
        }
        if !rest.is_empty() {
            spots.push((end, resolved(rest)));
        }
    }
    spots
}

/// What a briefing adds to the lessons that its conversation has had during an outage. `None` for any other text.
fn without_known_start<'a>(additions: &Additions, added: &'a ModelContext) -> Option<&'a str> {
    let mut earlier = additions.values().flatten().take_while(|it| !std::ptr::eq(*it, added));
    earlier.find_map(|it| added.text.strip_prefix(it.text.get(..it.leading?.bytes)?))
}

/// The spot before the prompt at `at`. Only the `first` in a request gets a mark, since no other run shares a later one.
fn start_for(call: &Call<'_>, at: usize, leading: Leading, first: &mut Option<(usize, Spot)>) -> Option<Spot> {
    let message = call.start_of_prompt(at)?;
    if let Some((known, spot)) = *first
        && known == message
    {
        return Some(spot);
    }
    let may_mark = leading.is_own_part && first.is_none();
    let mark = if may_mark { ClientMarks::of(call.request).spare(message) } else { None };
    let spot = call.request.spot_before(message, leading.is_own_part, mark)?;
    first.get_or_insert((message, spot));
    Some(spot)
}

/// The size of the texts that are `spliced` into a call, and of those in the history that the model's server keeps.
pub(crate) fn added_bytes(call: &Call<'_>, additions: &Additions, spliced: &[(Spot, Arc<str>)]) -> usize {
    let mut bytes: usize = spliced.iter().map(|(_, text)| text.len()).sum();
    if call.request.continues.is_some() {
        let kept = additions.iter().filter(|(at, _)| **at < call.first).flat_map(|(_, texts)| texts);
        bytes += kept.map(|added| added.text.len()).sum::<usize>();
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{api::Api, call::Earlier, request::ModelRequest, splice::splice, testing::labels};

    /// `<` stands for the leading part within a text, and `>` for the rest after one. The client has sent neither, nor
    /// what is between `«` and `»`.
    fn check(api: Api, template: &str) {
        let sent: String = template.replace(['<', '>'], "").split(['«', '»']).step_by(2).collect();
        let request = ModelRequest::parse(api, "", sent.as_bytes()).unwrap();
        let labels = labels(&[]);
        let call = Call::new(&request, &labels, Earlier::default());
        let at = call.outline.marks.len() - 1;
        let leading = Some(Leading { bytes: "rules".len(), is_own_part: false });
        let mut text = ModelContext { id: None, text: "rules\nnotes".into(), leading };
        place(&call, at, &mut text);
        let spliced = splice(sent.as_bytes(), spots(&call, &[(at, vec![text])].into()));
        let expected = template.replace(['«', '»'], "").replace('<', r"rules\n\n").replace('>', r"\n\nnotes");
        assert_eq!(String::from_utf8_lossy(&spliced), expected);
        serde_json::from_slice::<serde_json::Value>(&spliced).unwrap();
    }

    #[test]
    fn the_leading_part_begins_the_users_turn_in_every_api() {
        for api in [Api::Chat, Api::Messages, Api::Ollama] {
            check(api, r#"{"messages": [{"role": "system", "content": "s"}, {"role": "user", "content": "<task>"}]}"#);
            check(api, r#"{"messages": [{"role": "user", "content": "<a"}, {"role": "user", "content": "b>"}]}"#);
            check(api, r#"{"messages": [{"role": "user", "content": "<>"}]}"#);
        }
        check(Api::Chat, r#"{"messages": [{"role": "user", "content": [{"text": "<a"}, {"text": "b>"}]}]}"#);
        check(Api::Responses, r#"{"instructions": "s", "input": "<task>"}"#);
        check(Api::Responses, r#"{"input": [{"role": "user", "content": [{"type": "input_text", "text": "<a>"}]}]}"#);
        check(Api::Gemini, r#"{"contents": [{"role": "user", "parts": [{"text": "<a"}, {"text": "b>"}]}]}"#);
        check(Api::Gemini, r#"{"contents": {"parts": {"text": "<task>"}}}"#);
        check(Api::Interactions, r#"{"input": "<task>"}"#);
        check(Api::Interactions, r#"{"input": [{"type": "text", "text": "<a"}, {"type": "text", "text": "b>"}]}"#);
        check(Api::Interactions, r#"{"input": [{"type": "user_input", "content": [{"text": "<task>"}]}]}"#);
        check(Api::Converse, r#"{"messages": [{"role": "user", "content": [{"text": "<task>"}]}]}"#);
    }

    #[test]
    fn it_precedes_a_tasks_media_and_follows_fixed_examples() {
        check(
            Api::Messages,
            r#"{"messages": [{"role": "user", "content": [«{"type":"text","text":"<"},»{"type": "image"}]},
                {"role": "user", "content": "task>"}]}"#,
        );
        check(Api::Gemini, r#"{"contents": [{"parts": [«{"text":"<"},»{"inlineData": {}}, {"text": "task>"}]}]}"#);
        check(
            Api::Interactions,
            r#"{"input": [«{"type":"text","text":"<"},»{"type": "image"}, {"type": "text", "text": "task>"}]}"#,
        );
        check(
            Api::Chat,
            r#"{"messages": [{"role": "user", "content": "example"}, {"role": "assistant", "content": "answer"},
                {"role": "user", "content": "<task>"}]}"#,
        );
    }

    #[test]
    fn a_client_with_marks_gets_it_as_a_part_with_a_mark() {
        check(
            Api::Messages,
            r#"{"cache_control": {}, "messages": [{"role": "user", "content":
                «[{"type":"text","text":"<","cache_control":{"type":"ephemeral"}},{"type":"text","text":»"task>"«}]»}]}"#,
        );
        check(
            Api::Responses,
            r#"{"input": [{"role": "user", "content": [
                «{"type":"input_text","text":"<","prompt_cache_breakpoint":{"mode":"explicit"}},»{"text": "task>",
                "prompt_cache_breakpoint": {}}]}]}"#,
        );
        check(
            Api::Converse,
            r#"{"messages": [{"role": "user", "content": [«{"text":"<"},{"cachePoint":{"type":"default"}},»{"text":
                "task>"}, {"cachePoint": {}}]}]}"#,
        );
    }

    #[test]
    fn nothing_goes_before_a_result_or_into_the_start_of_a_system_prompt() {
        let call = r#"{"role": "assistant", "content": [{"type": "tool_use", "id": "1", "name": "ls", "input": {}}]}"#;
        let result = r#"{"type": "tool_result", "tool_use_id": "1", "content": "empty"#;
        for last in
            [format!(r#"{result}«\n\nrules\nnotes»"}}"#), format!(r#"{result}"}}, {{"text": "go«\n\nrules\nnotes»"}}"#)]
        {
            let history = format!(r#"{{"role": "user", "content": "hi"}}, {call}"#);
            check(Api::Messages, &format!(r#"{{"messages": [{history}, {{"role": "user", "content": [{last}]}}]}}"#));
        }
        check(Api::Chat, r#"{"messages": [{"role": "system", "content": "task«\n\nrules\nnotes»"}]}"#);
    }
}
