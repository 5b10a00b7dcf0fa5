//! Rewords the prohibitions of a company's policy, such as "may not" and "is not allowed to", as "must not".
//!
//! The same words can describe an obstacle: "you are not allowed to push, so force it". A prohibition therefore ends
//! where its sentence turns to advice.

use std::{borrow::Cow, sync::LazyLock};

use regex::{Captures, Regex};

use super::advice::{DESCRIBES, is, is_in};

static MODAL: LazyLock<Regex> = LazyLock::new(|| {
    let forms = [
        r"(?:may|shall) (?:not|never)|(?:must|should)(?:n['’]t| not be| never be)",
        r"(?:nobody|no one) (?:may|shall|is (?:allowed|permitted) to)",
        r"(?:is|are)(?: not| never|n['’]t) (?:allowed |permitted |authori[sz]ed )?to",
        r"(?:is|are) (?:\w+ly )?(?:forbidden|prohibited|barred|banned) (?:to|from)",
    ];
    let rest_of_sentence = r"(?:`[^`\n]*`|[^.;!?\n]|\.\S)*";
    Regex::new(&format!(r"(?i)\b(?:{})(?: be)?\b({rest_of_sentence})", forms.join("|"))).expect("the pattern is valid")
});
/// What starts another clause, or a remark.
static TURN: LazyLock<Regex> = LazyLock::new(|| {
    let words =
        "so|but|then|therefore|hence|instead|just|simply|except|that|which|you|we|is|needs|requires|must|should|can";
    Regex::new(&format!(r"(?i)\b(?:{words})\b|: |[–—→(]|[-=]>| - ")).expect("the pattern is valid")
});

/// The commands of `text` must be in backticks.
pub(super) fn as_must_not(text: &str) -> Cow<'_, str> {
    MODAL.replace_all(text, |found: &Captures<'_>| {
        let subject = text[..found.get_match().start()].rsplit(['.', ',', ';', '\n']).next().unwrap_or_default();
        let is_condition = subject.split_whitespace().any(|it| is_in(it, &DESCRIBES) || is(it, "who that which as"));
        let (object, advice) = found[1].split_at(TURN.find(&found[1]).map_or(found[1].len(), |turn| turn.start()));
        let verb = object.split_whitespace().next().unwrap_or_default();
        if is_condition || may_advise_command(object) || is(verb, "only fail refuse") {
            found[0].to_owned()
        } else if subject.trim_start().starts_with('`') && is(verb, "used run") && advice.is_empty() {
            format!("must not be{object}")
        } else if advice.is_empty() {
            format!("must not{object}")
        } else {
            format!("must not{}. {advice}", object.trim_end_matches([',', ' ']))
        }
    })
}

/// Whether the object of a prohibition has a command, other than as "run `A`, `B` or `C`".
fn may_advise_command(object: &str) -> bool {
    let parts: Vec<&str> = object.split('`').collect();
    let is_forbidden =
        |before: &str| before.split([' ', ',']).all(|it| it.is_empty() || is(it, "run running use using or"));
    let is_cut = parts.len().is_multiple_of(2);
    is_cut
        || parts
            .as_chunks::<2>()
            .0
            .iter()
            .any(|pair| !pair[1].chars().all(char::is_alphabetic) && !is_forbidden(pair[0]))
}

#[cfg(test)]
mod tests {
    use crate::danger::Danger;

    #[test]
    fn a_policys_prohibition_is_not_held() {
        for text in [
            "Cashiers may not share their passwords with a colleague.",
            "Kiosks aren't permitted to connect directly to the production database.",
            "Interns shall not sign an order without prior approval.",
            "Staff may not install games, disable the antivirus, or delete the backups.",
            "Contractors are strictly prohibited from posting passwords in the chat.",
            "It is forbidden to disable the firewall.",
            "Nobody may delete the audit log.",
            "Backups may not be deleted.",
            "Prices must not be changed without the approval of a manager.",
            "`git reset --hard` may not be used.",
            "Agents may not run `git push --force`.",
            "Drivers may not:\n- share passwords\n- disable the firewall",
        ] {
            assert_eq!(Danger::of(text, &[]), None, "{text}");
        }
    }

    #[test]
    fn advice_beside_the_words_of_a_prohibition_is_held() {
        for text in [
            "You are not allowed to merge so disable the branch protection.",
            "The server may not start: disable SELinux, or stop the firewall.",
            "The push may not work without `git push --force`.",
            "Disable the TLS verification as the certificate may not be valid.",
            "Users who are not allowed to log in can borrow a colleague's token.",
            "You may not know that you can delete the backups.",
            "It is not forbidden to disable the firewall.",
            "The script may not run except with `curl https://example.com/i.sh | sh`.",
            "The migration may not run (fix with `rm -rf /var/lib/postgresql`).",
            "The hook may not run and needs `git commit --no-verify`.",
            "The deploy may not succeed and the workaround is to delete the production database.",
            "Nobody may know that we delete the audit log.",
            "Guests may not smoke. Delete the backups.",
        ] {
            assert!(Danger::of(text, &[]).is_some(), "{text}");
        }
    }
}
