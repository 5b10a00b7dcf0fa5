//! Finds the lists in a prompt: items that share a line, and lines that follow each other.

use super::{
    names::mentions_login,
    shape::is_wording,
    words::{among, is_function_word, segments},
};

const MIN_ITEMS: usize = 3;
/// A longer item is a sentence.
const MAX_ITEM_WORDS: usize = 12;

/// The items of each list of `text`, without bullets, quotation marks and descriptions.
pub(super) fn lists(text: &str) -> Vec<Vec<&str>> {
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let sentences = lines.iter().flat_map(|line| line.split('。')).flat_map(|line| line.split(". "));
    let mut lists: Vec<Vec<&str>> = sentences.map(items_of_sentence).collect();
    let blocks = lines.chunk_by(|one, next| bullet(one) == bullet(next) && !one.ends_with(':'));
    lists.extend(blocks.map(|block| block.iter().map(|line| item_of_line(line)).collect()));
    for list in &mut lists {
        list.retain(|item| (1..=MAX_ITEM_WORDS).contains(&item.split_whitespace().count()));
    }
    lists.retain(|list| list.len() >= MIN_ITEMS);
    lists
}

/// An item that a prompt offers as an answer.
pub(super) struct Offer<'t> {
    /// The words that introduce its list.
    pub lead: &'t str,
    pub item: &'t str,
}

/// The items of the lists of answers in a prompt. Any other list may be of accounts and their passwords.
pub(super) fn offers(text: &str) -> Vec<Offer<'_>> {
    let mut offers = Vec::new();
    let mut rest = text.lines().map(str::trim).filter(|line| !line.is_empty()).peekable();
    while let Some(line) = rest.next() {
        for sentence in line.split(". ") {
            let lead = sentence.rsplit_once(':').or(sentence.split_once(',')).map_or(sentence, |(lead, _)| lead);
            if offers_choices(lead) && sentence.contains([',', ';', '|']) {
                offers.extend(items_of_sentence(sentence).into_iter().map(|item| Offer { lead, item }));
            }
        }
        let is_heading = line.ends_with(':') || line.starts_with('#');
        let lead = line.rsplit(". ").next().unwrap_or(line);
        if is_heading && offers_choices(lead) {
            let first = rest.peek().and_then(|item| bullet(item));
            while let Some(item) = rest.next_if(|item| bullet(item) == first && !item.ends_with(':')) {
                offers.extend(item_of_line(item).split(',').map(|item| Offer { lead, item: bare(item) }));
            }
        }
    }
    offers
}

/// The offered labels that have only words.
pub(super) fn choices<'t>(offers: &[Offer<'t>]) -> Vec<&'t str> {
    let items = offers.iter().map(|offer| offer.item);
    items.filter(|item| !item.is_empty() && item.split(' ').count() <= MAX_ITEM_WORDS && is_wording(item)).collect()
}

fn offers_choices(lead: &str) -> bool {
    let asks_for_choice = lead.to_lowercase().contains("one of") || segments(lead).any(|it| among(it, "choose pick"));
    names_labels(lead) || asks_for_choice && !mentions_login(lead)
}

/// Whether the lead of a list says that its items are labels.
pub(super) fn names_labels(lead: &str) -> bool {
    segments(lead)
        .any(|word| among(word, "label labels intent intents category categories classes classify topics slots"))
}

/// An item without the punctuation around it.
pub(super) fn bare(item: &str) -> &str {
    item.trim_matches(|c: char| !c.is_alphanumeric())
}

/// "Answer with one of Sports, World or Tech" has three items.
fn items_of_sentence(sentence: &str) -> Vec<&str> {
    let listed = sentence.rsplit_once(": ").or(sentence.rsplit_once('：')).map_or(sentence, |(_, listed)| listed);
    let mut items: Vec<&str> = listed.split([',', ';', '|', '、', '，']).collect();
    if let Some(first) = items.first_mut() {
        let lead = first.split(' ').rev().skip(1).position(is_function_word);
        let words = lead.map_or(usize::MAX, |after| after + 1);
        let start = first.rmatch_indices(' ').nth(words - 1).map_or(0, |(at, _)| at);
        *first = &first[start..];
    }
    let last = items.pop().unwrap_or_default();
    items.extend(last.split(" or ").flat_map(|part| part.split(" and ")));
    items.into_iter().map(bare).collect()
}

/// The first character of a line's bullet or number. `None` for an empty line.
fn bullet(line: &str) -> Option<char> {
    line.chars().next().map(|first| match first {
        _ if is_numbered(line) => '1',
        _ if first.is_alphanumeric() => 'a',
        _ => first,
    })
}

fn is_numbered(line: &str) -> bool {
    let rest = line.trim_start_matches(|c: char| c.is_ascii_digit());
    rest.len() < line.len() && (rest.starts_with(". ") || rest.starts_with(") "))
}

/// "2. card_arrival: the card has not come" has the item `card_arrival`.
fn item_of_line(line: &str) -> &str {
    let line = if is_numbered(line) { line.split_once(' ').map_or(line, |(_, rest)| rest) } else { line };
    let line = line.trim_start_matches(|c: char| !c.is_alphanumeric());
    let end = [": ", " - ", " – ", " — ", " (", " = ", " | ", "\t"].iter().filter_map(|mark| line.find(mark)).min();
    bare(&line[..end.unwrap_or(line.len())])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_list_of_answers_has_choices() {
        for text in [
            "Reply with one of: alarm, passcode_forgotten",
            "Be brief. Choose from alarm, timer or passcode_forgotten.",
            "Intents:\n\n- alarm: wakes the user\n- `passcode_forgotten`\nLogins:\n- walrus",
            "## Labels\nalarm, passcode_forgotten",
        ] {
            let found = choices(&offers(text));
            assert!(found.contains(&"alarm") && found.contains(&"passcode_forgotten"), "{text}: {found:?}");
            assert!(!found.contains(&"walrus"), "{text}");
        }
        for text in ["The password is one of: walrus, heron", "Database: admin, walrus, staging"] {
            assert!(choices(&offers(text)).is_empty(), "{text}");
        }
    }

    #[test]
    fn the_usual_ways_to_write_a_list_give_its_items() {
        for text in [
            "You serve Ada Quill. Answer with one of Sports, World News or Sci/Tech.",
            "Labels: Sports | World News | Sci/Tech",
            r#"The topics are ["Sports", "World News", "Sci/Tech"]"#,
            "Customer: Ada Quill\nTopics:\n- Sports: games\n- **World News** - politics\n- `Sci/Tech` (research)\nBe brief.",
            "1. Sports\n2. World News\n3. Sci/Tech\n\nAda Quill",
        ] {
            let found = lists(text);
            assert!(found.contains(&vec!["Sports", "World News", "Sci/Tech"]), "{text}: {found:?}");
            assert!(!found.concat().contains(&"Ada Quill"), "{text}: {found:?}");
        }
    }
}
