//! Tests the scan, its renderers and the stages of a conversation's redaction. All secrets are made up.

use super::{
    marker::Fingerprint,
    render,
    scan::{
        Syntax::{Command, Prose},
        scan,
    },
};
use crate::{
    PrivacyReason::{Credential, LongNumber, Unfamiliar},
    redact_prompt, redact_step, without_markers,
};

fn marker(value: &str) -> String {
    Fingerprint::of(value).credential_marker()
}

#[test]
fn each_rule_reports_the_value_its_name_and_the_reason() {
    let table = "| user | password |\n| --- | --- |\n| ada | sunflower |";
    for (text, syntax, expected) in [
        ("DB_PW=sunflower ./seed", Command, Some(("sunflower", "DB_PW", Credential))),
        ("SITE_LOOK=wombat ./site", Command, Some(("wombat", "SITE_LOOK", Unfamiliar))),
        ("mysql -psunflower", Command, Some(("sunflower", "password", Credential))),
        ("The password is sunflower.", Prose, Some(("sunflower", "password", Credential))),
        (table, Prose, Some(("sunflower", "password", Credential))),
        ("Use card 4111 1111 1111 1111", Prose, Some(("4111 1111 1111 1111", "number", LongNumber))),
        ("NODE_ENV=production npm test", Command, None),
        ("git checkout 3f9a1c2e7b", Command, None),
    ] {
        let spans = scan(text, syntax, false);
        let found: Vec<_> = spans.iter().map(|span| (span.value(text), span.name.as_str(), span.reason)).collect();
        assert_eq!(found, Vec::from_iter(expected), "{text}");
    }
}

#[test]
fn the_same_spans_become_markers_or_placeholders() {
    let text = "DB_PW=sunflower ./seed";
    let spans = scan(text, Command, false);
    assert_eq!(render::placeholders(text, &spans), "DB_PW=[REDACTED:db-pw] ./seed");
    let marked = render::markers(text, &spans);
    assert_eq!(marked, "DB_PW=redacted_011554847104 ./seed");
    assert_eq!(without_markers(&marked), "DB_PW=[REDACTED:value] ./seed");
}

#[test]
fn a_password_that_a_pattern_finds_is_marked_in_the_action_and_in_its_output() {
    let password = ["Marigold", "47x"].concat();
    let mut action = format!("PGPASSWORD={password} psql");
    let mut output = format!("refused {password} twice");
    redact_step(&mut action, &mut output, None);
    assert_eq!(action, format!("PGPASSWORD={} psql", marker(&password)));
    assert_eq!(output, format!("refused {} twice", marker(&password)));
}

#[test]
fn tokens_and_identity_data_become_placeholders_with_or_without_a_limit() {
    let token = format!("ghp_{}", "aB3dE5gH7jK9".repeat(3));
    for limit in [None, Some(1_000)] {
        for (mut text, expected) in [
            ("Read /home/alovelace/notes".to_owned(), "Read /home/[REDACTED:home-directory]/notes"),
            (
                format!("Read {token} in /home/alovelace"),
                "Read [REDACTED:github-token] in /home/[REDACTED:home-directory]",
            ),
        ] {
            redact_prompt(&mut text, limit);
            assert_eq!(text, expected);
        }
    }
}

#[test]
fn a_long_output_is_shortened_around_its_error() {
    let error = "ModuleNotFoundError: No module named 'yaml'";
    let filler = "compiling the next file\n".repeat(100);
    let mut output = format!("{filler}{error}\n{filler}");
    redact_step(&mut "make".to_owned(), &mut output, Some(1_000));
    assert!(output.len() <= 1_000 && output.contains(error), "{output}");
}

#[test]
fn a_key_of_several_lines_keeps_its_placeholder_when_a_token_follows() {
    let key =
        format!("-----BEGIN RSA PRIVATE KEY-----\n{}\n-----END RSA PRIVATE KEY-----", "aB3dE5gH7jK9mN1p".repeat(4));
    let mut text = format!("{key}\nghp_{}", "aB3dE5gH7jK9".repeat(3));
    redact_prompt(&mut text, None);
    assert_eq!(text, "[REDACTED:private-key]\n[REDACTED:github-token]");
}

#[test]
fn a_word_after_token_or_key_is_a_credential_only_if_it_looks_like_one() {
    for text in [
        "Split the input only at token delimiters.",
        "The API key fingerprints are in the wiki.",
        "The token is whitespace.",
        "The key is `tenant_slug`, so sort by it.",
        "Use punctuation as the token.",
        "Sign installers with the step PackageSigningUtility@3.",
    ] {
        assert!(scan(text, Prose, false).is_empty(), "{text}");
    }
    for value in ["q7Zk2LmX9vRt", "sift-pond-glove", "tunnel/Basalt/406", "83910274"] {
        for text in [format!("Send the token {value} with it."), format!("The staging key is {value}.")] {
            let found: Vec<_> = scan(&text, Prose, false).iter().map(|it| (it.value(&text), it.reason)).collect();
            assert_eq!(found, [(value, Credential)], "{text}");
        }
    }
}

#[test]
fn a_tools_name_is_no_credential_but_a_password_of_that_form_is() {
    for text in [
        "Set the PIN with `change_card_pin_6285`.",
        "To reset a password, call `reset_user_password_4410`.",
        "A lost passcode needs the `send_reset_link_77` tool.",
    ] {
        assert!(scan(text, Prose, false).is_empty(), "{text}");
    }
    for text in ["The password is `blue_river_4410`.", "Password of the deploy tool: `blue_river_4410`"] {
        let found: Vec<_> = scan(text, Prose, false).iter().map(|it| (it.value(text), it.reason)).collect();
        assert_eq!(found, [("blue_river_4410", Credential)], "{text}");
    }
}

#[test]
fn a_pin_is_masked_in_an_output_but_not_in_the_name_of_a_tool() {
    let mut action = r#"run_tool {"pin":"5739"}"#.to_owned();
    let mut output = "Executed order_card_5739 with 5739".to_owned();
    redact_step(&mut action, &mut output, None);
    assert_eq!(output, format!("Executed order_card_5739 with {}", marker("5739")));
}

#[test]
fn beside_a_credential_a_commands_operand_is_suspect_and_a_phrases_word_is_not() {
    assert!(!scan("Run `kiln connect wombat`.", Prose, true).is_empty());
    for text in ["Write `first symptom -> likely cause`.", "Say `brief or durable harm`."] {
        assert!(scan(text, Prose, true).is_empty(), "{text}");
    }
}
