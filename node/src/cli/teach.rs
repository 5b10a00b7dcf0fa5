//! `folklore teach`: store a lesson given as JSON on stdin, or answer a request for one.

use clap::Args;
use folklore_store::run::clean;
use serde_json::{Map, Value};

use super::{
    Context,
    input::read_text,
    words::{in_bank, len, removed, replaced, with_lines},
};
use crate::{
    api::{Answer, ApiError, BankLabel, LessonState, SupersedeEffect, SupersedeResponse, json},
    http::MAX_TEACH_BYTES,
};

/// The lesson on stdin: {"kind":"strategy|pitfall|contrast|procedure","title":…,"content":…} and, where known,
/// "applies_when", "not_when", "task", "domain", "tags":[…].
#[derive(Debug, Args)]
pub(super) struct TeachArgs {
    /// Name or id of the bank that gets the lesson [default: the current checkout's team, else the default bank]
    #[arg(long, value_name = "BANK")]
    bank: Option<String>,
    /// Id or id prefix of a lesson that this one replaces. It is withdrawn if this node may do so, and otherwise rated
    /// as having hurt. Without --bank, the new lesson goes to its bank
    #[arg(long, value_name = "ID")]
    supersedes: Option<String>,
    /// Answer the request for a lesson that named this episode. The lesson goes to that conversation's bank
    #[arg(long, value_name = "ID")]
    episode: Option<String>,
    /// With --episode: when the lesson applies and what to do [default: read it from stdin]
    #[arg(requires = "episode")]
    text: Vec<String>,
    /// The lesson holds only for now, like a test that fails on main. Agents get it for 14 days
    #[arg(long)]
    temporary: bool,
    /// The advice can do harm, so agents get it only after 'folklore approve'
    #[arg(long)]
    risky: bool,
}

pub(super) async fn run(args: TeachArgs, context: &mut Context) -> Answer<u8> {
    let client = context.client()?;
    let text = match args.text.is_empty() {
        true => read_text(&mut context.input, MAX_TEACH_BYTES, "the lesson")?,
        false => args.text.join(" "),
    };
    let mut lesson = request(&text, args)?;
    if !["bank", "supersedes", "episode"].iter().any(|field| lesson.contains_key(*field)) {
        lesson.extend(super::team::current_bank(context).map(|bank| ("bank".to_owned(), bank.into())));
    }
    let answer = client.post("teach", &lesson).await?;
    context.show(&answer, shown)
}

/// Builds the request. The daemon validates the fields, because it may be newer than this client.
fn request(text: &str, args: TeachArgs) -> Answer<Map<String, Value>> {
    let wrong = |why: String| ApiError::bad_request(format!("expected a lesson as a JSON object on stdin: {why}"));
    if text.trim().is_empty() {
        return Err(wrong("it is empty".into()));
    }
    let mut lesson: Map<String, Value> = match json::read(text.as_bytes()) {
        Ok(lesson) => lesson,
        Err(_) if args.episode.is_some() => Map::from_iter([("content".to_owned(), text.into())]),
        Err(_) => json::read(unfenced(&clean(text)).as_bytes()).map_err(|error| wrong(error.to_string()))?,
    };
    for (_, tag) in [(args.temporary, "temporary"), (args.risky, "risky")].into_iter().filter(|(is_set, _)| *is_set) {
        let tags = lesson.entry("tags").or_insert(Value::Array(Vec::new()));
        tags.as_array_mut().into_iter().for_each(|tags| tags.push(tag.into()));
    }
    for (field, flag) in [("bank", args.bank), ("supersedes", args.supersedes), ("episode", args.episode)] {
        lesson.extend(flag.map(|value| (field.to_owned(), Value::String(value))));
    }
    Ok(lesson)
}

/// The content of the Markdown code fence that a model put around its JSON, or else the whole text.
fn unfenced(text: &str) -> &str {
    let opened = text.split_once("```").filter(|_| !text.trim_start().starts_with('{'));
    let fenced = opened.and_then(|(_, rest)| rest.rsplit_once("```"));
    fenced.map_or(text, |(inside, _)| {
        inside.trim_start_matches(|c: char| c == '`' || c.is_alphanumeric()).trim_end_matches('`')
    })
}

fn shown(
    SupersedeResponse { taught: response, superseded, bank, bank_name, warning, .. }: &SupersedeResponse,
) -> String {
    let mut text = match (&response.merged_into, response.new) {
        (Some(other), _) => format!("{} says almost the same as {other}: added to that one", response.id),
        (None, true) => format!("learned {}", response.id),
        (None, false) => format!("known already: {}", response.id),
    };
    let label = bank.clone().zip(bank_name.clone()).map(|(bank, bank_name)| BankLabel { bank, bank_name });
    text.push_str(&in_bank(label.as_ref()));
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
    if let Some(old) = superseded {
        let effect = match old.effect {
            SupersedeEffect::Withdrawn => "is withdrawn",
            SupersedeEffect::RatedHurt => "is rated 'hurt': only its authors, the owner or a curator can withdraw it",
            SupersedeEffect::Unchanged => "is unchanged: the new lesson is the same, or cannot be recalled",
        };
        text.push_str(&format!("\n  the old lesson {} {effect}", old.id));
    }
    let merged = replaced(&response.replaced, len(&response.replaced));
    with_lines(text, merged.into_iter().chain(removed(&response.redacted)))
}
