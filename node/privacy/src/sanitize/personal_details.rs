//! Finds home addresses and dates of birth in a lesson that has no customer, such as a coding team's.
//!
//! The patterns of [`folklore_store::redact`] cannot take them, because those also shape error tags.

use std::{ops::Range, sync::LazyLock};

use folklore_protocol::LessonDraft;
use folklore_store::redact::Allow;
use regex::Regex;

use super::placeholder;

const HOME_ADDRESS: &str = "home-address";
const DATE_OF_BIRTH: &str = "date-of-birth";

/// A capitalised word, or an ordinal such as "5th". Classes of all scripts' letters would make the patterns huge.
const NAME: &str = r"(?:St\.|[A-Z]\.|[A-ZÀ-Þ][A-Za-zÀ-ž'’-]*|[0-9]{1,3}(?:st|nd|rd|th))";
const HOUSE: &str = r"[0-9]{1,5}(?:[-/][0-9]{1,4})?[A-Za-z]?";
/// These follow a street's name, and hardly any other name after a number.
const STREETS: &str = "Street|St|Road|Rd|Avenue|Ave|Lane|Ln|Boulevard|Blvd|Terrace|Crescent|Parkway|Pkwy|Gardens|Mews";
/// These are also words of a program, as in "2 Google Drive folders".
const DOUBTFUL_STREETS: &str = "Drive|Dr|Court|Ct|Way|Place|Pl|Close|Square|Circle|Row|Hill|Park|Walk|Grove|Trail";
const STREET_SUFFIXES: &str =
    r"stra(?:ß|ss)e|str\.|weg|gasse|platz|allee|straat|laan|gracht|gatan?|vägen|veien|vej|gade";
const STREET_PREFIXES: &str = "rue|avenue|boulevard|chemin|impasse|calle|avenida|paseo|viale|piazza|corso|rua";
const MONTH: &str = r"(?:jan|feb|fév|mar|mär|apr|avr|abr|ma[iy]|jun|jui|jul|aug|aoû|ago|sep|o[ck]t|nov|d[eé][cz]|dic|ene)[a-zß-ÿ]{0,7}\.?";

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// The flat, the town and the postcode after a street.
fn locality() -> String {
    let flat = r"(?i:apt|apartment|flat|unit|suite)\.? ?#?[A-Za-z0-9]{1,5}|#[A-Za-z0-9]{1,5}";
    let postcode = r"[0-9]{4,5}(?:-[0-9]{4})?|[0-9]{3} [0-9]{2}|[A-Z]{1,2}[0-9][A-Z0-9]? ?[0-9][A-Z]{2}|[A-Z][0-9][A-Z] ?[0-9][A-Z][0-9]";
    let town = r"[A-ZÀ-Þ][A-Za-zÀ-ž-]+(?: [A-ZÀ-Þ][A-Za-zÀ-ž-]+){0,2}";
    format!(r"(?:(?:\.?, | in | )(?:{flat}|{postcode}|{town})\b){{0,5}}")
}

/// Street addresses. Whose they are is seldom said, so only one that is given as a business's or a sample stays.
fn addresses(text: &str) -> Vec<Range<usize>> {
    static PLAIN: LazyLock<Regex> = LazyLock::new(|| {
        let words = r"(?:[a-zß-ÿ]{1,3} |[a-zß-ÿ]['’]){0,2}[A-ZÀ-Þ][A-Za-zÀ-ž-]+(?: [A-ZÀ-Þ][A-Za-zÀ-ž-]+){0,2}";
        let forms = [
            format!(r"{HOUSE},? (?:{NAME} ){{1,3}}(?:{STREETS})"),
            format!(r"(?:[A-ZÀ-Þ][A-Za-zÀ-ž-]+(?:{STREET_SUFFIXES})|{NAME} (?:Stra(?:ß|ss)e|Str\.|Weg|Allee)) {HOUSE}"),
            format!(r"{HOUSE},? (?i:{STREET_PREFIXES}) {words}"),
            format!(r"(?i:{STREET_PREFIXES}) {words},? {HOUSE}"),
        ];
        pattern(&format!(r"\b(?:{})\b{}", forms.join("|"), locality()))
    });
    static DOUBTFUL: LazyLock<Regex> = LazyLock::new(|| {
        let forms = [
            format!(r"{HOUSE},? (?:{NAME} ){{1,3}}(?:{DOUBTFUL_STREETS})"),
            format!(r"{HOUSE},? (?:[a-z'’-]+ ){{1,2}}(?:street|road|avenue|lane)"),
            format!(r"Via {NAME}(?: {NAME})?,? {HOUSE}"),
        ];
        pattern(&format!(r"\b(?:{})\b{}", forms.join("|"), locality()))
    });
    // A number and a name directly after these words are an address in any form.
    static STATED: LazyLock<Regex> = LazyLock::new(|| {
        let cue =
            r"(?i:(?:home|residential|his|her|my)[ _]address(?: is|[\x22']? ?[:=,])?|(?:lives?|living|resides) at)";
        let in_lower_case = format!(r"{HOUSE},? (?:[a-z'’-]+ ){{1,3}}(?i:{STREETS}|{DOUBTFUL_STREETS})");
        let street = format!(r"{in_lower_case}|{HOUSE},?(?: {NAME}){{1,4}}|(?:{NAME} ){{1,4}}{HOUSE}");
        pattern(&format!(r"\b{cue} [\x22'`]?((?:{street})\b{})", locality()))
    });
    static HOME: LazyLock<Regex> = LazyLock::new(|| {
        pattern(r"(?i)\b(?:home|lives?|living|resides?|moved|address|adresse|wohnt|habite|vive|ship|post|mail|send)\b")
    });
    static PRIVATE: LazyLock<Regex> =
        LazyLock::new(|| pattern(r"(?i)\b(?:home|lives?|living|resides?|private|real|customer|his|her|my)\b"));
    static PUBLIC: LazyLock<Regex> = LazyLock::new(|| {
        pattern(r"(?i)\b(?:office|headquarters|hq|warehouse|company|imprint|fake|fictional|dummy|sample|placeholder)\b")
    });
    let sentence_before = |range: &Range<usize>| {
        let line = text[..range.start].rsplit(['\n', ';']).next().unwrap_or_default();
        line.rsplit(". ").next().unwrap_or_default()
    };
    let mut found = Vec::from_iter(PLAIN.find_iter(text).map(|it| it.range()));
    for doubtful in DOUBTFUL.find_iter(text) {
        let has_town = doubtful.as_str().contains(", ");
        let ends_clause = !text[doubtful.end()..].starts_with(' ');
        if has_town || (ends_clause && HOME.is_match(sentence_before(&doubtful.range()))) {
            found.push(doubtful.range());
        }
    }
    found.retain(|it| !PUBLIC.is_match(sentence_before(it)) || PRIVATE.is_match(sentence_before(it)));
    found.extend(STATED.captures_iter(text).filter_map(|it| Some(it.get(1)?.range())));
    found
}

/// The dates that stand beside a word for birth, with nothing but a name or a few small words between.
fn dates_of_birth(text: &str) -> Vec<Range<usize>> {
    static STATED: LazyLock<Regex> = LazyLock::new(|| {
        let day = r"[0-9]{1,2}(?:st|nd|rd|th|er|\.)?";
        let forms = [
            r"[0-9]{4}[-/.][0-9]{1,2}[-/.][0-9]{1,2}|[0-9]{1,2}[-/.] ?[0-9]{1,2}[-/.] ?(?:[0-9]{4}|[0-9]{2})"
                .to_owned(),
            format!(r"(?i:{day}[ -](?:of |de )?{MONTH},?[ -](?:de )?[0-9]{{4}}|{MONTH} {day},? [0-9]{{4}})"),
            format!(r"(?i:{day} (?:of )?{MONTH}|{MONTH} {day})"),
        ];
        let date = forms.join("|");
        let cue = r"(?i:born|birth(?:[ _-]?da(?:te|y))?|d\.?o\.?b|geb(?:oren|urtsdatum|urtstag)?|née?|naissance|nacid[oa]|nacimiento)";
        let small = r"is|was|on|the|of|for|in|as|to|field|value|am|ist|le|est|el|es";
        let gap = format!(r"(?:[\s:=,.(\x22'`*]+(?:{small}|{NAME})\b){{0,5}}?[\s:=,.(\x22'`*]+");
        pattern(&format!(r"(?:\b|_){cue}\b{gap}({date})\b|\b({date})(?: \(| is \S+ )(?:date of )?{cue}\b"))
    });
    STATED.captures_iter(text).filter_map(|it| Some(it.get(1).or(it.get(2))?.range())).collect()
}

/// Replaces the details in a lesson's texts by placeholders, and returns the kind of each.
pub(super) fn remove(draft: &mut LessonDraft) -> Vec<&'static str> {
    let LessonDraft { kind: _, title, applies_when, not_when, content, task, domain: _, tags: _ } = draft;
    let mut details = Vec::new();
    for text in [&*content, &*title, &*applies_when, &*not_when, &*task] {
        // Every detail has a digit, and most texts need not pay for the patterns.
        if text.contains(|c: char| c.is_ascii_digit()) {
            details.extend(addresses(text).into_iter().map(|range| (text[range].to_owned(), HOME_ADDRESS)));
            details.extend(dates_of_birth(text).into_iter().map(|range| (text[range].to_owned(), DATE_OF_BIRTH)));
        }
    }
    details.retain(|(value, _)| !Allow::in_force().has(value));
    details.sort_by_key(|(value, _)| std::cmp::Reverse(value.len()));
    let mut kinds = Vec::new();
    for (value, kind) in details {
        // A title that repeats the content's start may end within a detail.
        let repeated = title.trim_end_matches('…');
        if let Some(at) = content.find(&value).filter(|at| *at < repeated.len() && content.starts_with(repeated))
            && !title.contains(&value)
        {
            title.replace_range(at.., "…");
        }
        let mut is_removed = false;
        for text in [&mut *content, &mut *title, &mut *applies_when, &mut *not_when, &mut *task] {
            is_removed |= text.contains(&value);
            *text = text.replace(&value, &placeholder::of_kind(kind));
        }
        if is_removed {
            kinds.push(kind);
        }
    }
    kinds
}

#[cfg(test)]
mod tests {
    use folklore_protocol::LessonKind;

    use super::*;

    fn redacted(title: &str, content: &str) -> LessonDraft {
        let mut draft = LessonDraft {
            kind: LessonKind::Strategy,
            title: title.into(),
            applies_when: String::new(),
            not_when: String::new(),
            content: content.into(),
            task: String::new(),
            domain: String::new(),
            tags: Vec::new(),
        };
        remove(&mut draft);
        draft
    }

    #[test]
    fn addresses_and_dates_of_birth_go_and_the_rest_of_the_sentence_stays() {
        // The detail stands in braces.
        for sample in [
            "Send the test device to Ida at {14 Alder Road, Leeds LS6 2AB} first.",
            "Tom lives at {4417 Larkspur Hollow, Apt 3, Dayton, OH 45402}. Ask him first.",
            "The import fails for the row with {221B Baker St, London}, so quote it.",
            "his address is {9 fern close} and he signs for parcels",
            "Ida wohnt in der {Lindenstraße 12a, 10969 Berlin}.",
            "Livrer au {8 rue des Lilas, 75011 Paris}.",
            "Ship it to {Calle Mayor 15, Madrid} instead.",
            "Ida was born on {2 March 1985}, which the parser rejects.",
            "The date of birth of Ida Berg is {03/02/1985}.",
            r#"It fails for "birth_date": "{1985-03-02}" only."#,
            "Log in as Tom (DOB {March 2nd, 1985}) to see it.",
            "Tom's birthday is {14 July}, so do not page him.",
            "Use {02.03.1985} (date of birth) there.",
        ] {
            let (before, rest) = sample.split_once('{').unwrap();
            let (detail, after) = rest.split_once('}').unwrap();
            let content = redacted("", &format!("{before}{detail}{after}")).content;
            assert_eq!(placeholder::replace_all(&content, "_"), format!("{before}_{after}"));
        }
    }

    #[test]
    fn technical_text_and_a_business_address_stay() {
        for text in [
            "The date_of_birth column was added on 2024-03-01, so migrate first.",
            "Store a date of birth as YYYY-MM-DD, as in migration 0042.",
            "Send the 2 Google Drive links, and then post 100 rows in one place.",
            "The config lives at port 8080, and the address is 127.0.0.1:8080.",
            "The office is at 5 Mill Lane, York.",
            "The release of 2025-01-08 needs Node 26.",
        ] {
            assert_eq!(redacted("", text).content, text);
        }
    }

    #[test]
    fn a_title_that_ends_within_a_detail_loses_its_start() {
        let draft = redacted("Send it to Ida at 14 Alder…", "Send it to Ida at 14 Alder Road, Leeds.");
        assert_eq!(draft.title, "Send it to Ida at …");
    }
}
