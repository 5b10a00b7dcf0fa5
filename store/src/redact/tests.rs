//! Tests the rules on positive samples, negative samples and real files.

use super::samples::{Dice, SAMPLES, secret};
use super::scanner::Scanner;
use super::{Class, Classes, fires, is_all_redacted, redact};
use folklore_tests::inputs::{required_data, shared_data};
use proptest::prelude::*;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// How many samples of each kind are tried.
const SEEDS: u64 = 200;

fn class_of(rule: &str) -> Class {
    Scanner::get().rules.iter().find(|known| known.id == rule).map(|known| known.class).expect("a rule of the table")
}

fn classes_of(rule: &str) -> Classes {
    match class_of(rule) {
        Class::Credential => Classes::CREDENTIAL,
        Class::Identity => Classes::IDENTITY,
    }
}

#[test]
fn a_text_of_placeholders_alone_is_told_from_one_that_says_something() {
    for text in ["[REDACTED:email]", " [REDACTED:email], [REDACTED:github-token]. "] {
        assert!(is_all_redacted(text), "{text}");
    }
    for text in ["", "--", "mail [REDACTED:email]", "[REDACTED:]", "email"] {
        assert!(!is_all_redacted(text), "{text}");
    }
}

#[test]
fn every_sample_is_replaced_whole_and_named_and_its_context_stays() {
    for sample in SAMPLES {
        for seed in 0..SEEDS {
            let secret = secret(sample, seed);
            let text = format!("{}{secret}{}", sample.before, sample.after);
            let redacted = redact(&text, classes_of(sample.rule));
            let expected = format!("{}[REDACTED:{}]{}", sample.before, sample.rule, sample.after);
            assert_eq!(redacted.text, expected, "seed {seed}");
            assert_eq!(redacted.fired.len(), 1, "{}", sample.rule);
            assert_eq!((redacted.fired[0].rule, redacted.fired[0].count), (sample.rule, 1));
            assert!(fires(&text, classes_of(sample.rule)).is_some());
            assert_eq!(fires(&redacted.text, Classes::ALL), None, "{}", sample.rule);
        }
    }
}

#[test]
fn samples_are_found_in_json_strings_in_colour_and_in_the_middle_of_text() {
    for sample in SAMPLES {
        let secret = secret(sample, 7);
        let plain = format!("{}{secret}{}", sample.before, sample.after);
        let value = serde_json::Value::String(format!("first line\n{plain}\nlast line"));
        for text in [
            format!("{value}"),
            format!("\u{1b}[32m{plain}\u{1b}[0m"),
            format!("Ünïcödé → {plain} ← 漢字"),
            format!("{plain}\n{plain}\n"),
        ] {
            let redacted = redact(&text, classes_of(sample.rule));
            assert!(!redacted.text.contains(&secret), "{} in {:?}", sample.rule, &text[..20]);
            let escaped = serde_json::Value::String(secret.clone()).to_string();
            assert!(!redacted.text.contains(escaped.trim_matches('"')), "{}", sample.rule);
            assert!(redacted.text.contains("[REDACTED:"), "{}", sample.rule);
        }
    }
}

#[test]
fn every_rule_has_a_sample_and_many_providers_are_covered() {
    let sampled: BTreeSet<&str> = SAMPLES.iter().map(|sample| sample.rule).collect();
    let kinds: BTreeSet<&str> = Scanner::get().rules.iter().map(|rule| rule.id).collect();
    assert_eq!(kinds.difference(&sampled).collect::<Vec<_>>(), Vec::<&&str>::new());
    let providers: BTreeSet<&str> = Scanner::get()
        .rules
        .iter()
        .filter(|rule| rule.class == Class::Credential && rule.provider != super::generic::PROVIDER)
        .map(|rule| rule.provider)
        .collect();
    println!("{} kinds of {} providers", kinds.len(), providers.len());
    assert!(providers.len() >= 45, "{}", providers.len());
    assert!(kinds.len() >= 80, "{}", kinds.len());
}

#[test]
fn what_only_looks_like_a_credential_stays() {
    for text in [
        "api_key = your_api_key_here",
        "API_KEY=xxxxxxxxxxxxxxxxxxxx",
        "api_key: <token>",
        "token=$TOKEN",
        "token=${GITHUB_TOKEN}",
        "password = os.environ['DB_PASSWORD1']",
        "password = os.environ[\"DB_PASSWORD1\"]",
        "secret: {{ vault.secret_1 }}",
        "AKIAIOSFODNN7EXAMPLE",
        "aws_secret_access_key = wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
        "max_tokens: 4096",
        "max_token = 123456789012",
        "next_page_token = 'CAUQ1A2B3C4D5E6F'",
        "token_count = 18446744073709",
        "password = request.form['password1']",
        "password = get_password(user1)",
        "password: str = Field(min_length=8)",
        "def check(password, token): return token == password",
        "token = tokens[0]",
        "secret = self.client_secret_v2",
        "password_file = '/run/secrets/db1'",
        "tokenizer = AutoTokenizer.from_pretrained('gpt2-large-123')",
        "postgres://user:pass@localhost/db",
        "postgres://postgres:postgres@localhost:5432/db",
        "https://example.com:8080/a@b",
        "http://host:80/path@2x.png",
        "Authorization: Bearer <token>",
        "Authorization: Bearer ${TOKEN}",
        "the bearer of bad news arrived",
        "basic understanding of authentication",
        "curl -u user:password https://example.com",
        "docker run -u 1000:1000 image",
        "mysql -u root -p shop",
        "docker login -u ada -p $PASSWORD",
        "ghp_xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
        "sk-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
        "task-scheduler risk-assessment-framework-2024",
        "if line.startswith('-----BEGIN RSA PRIVATE KEY-----') and '-----END RSA PRIVATE KEY-----' in text:",
        "-----BEGIN PRIVATE KEY-----\n...\n-----END PRIVATE KEY-----",
        "-----BEGIN PUBLIC KEY-----\nMIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAabcdefghijklmnop\n-----END PUBLIC KEY-----",
        "sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08",
        "commit 3b18e512dba79e4c8300dd08aeb37f8e728b8dad",
        "password: required",
        "passed: 12, failed: 3",
        "bypass = check1234",
        "compass: n0rth-w3st",
    ] {
        let redacted = redact(text, Classes::CREDENTIAL);
        assert_eq!(redacted.text, text);
        assert!(matches!(redacted.text, Cow::Borrowed(_)));
        assert_eq!(fires(text, Classes::CREDENTIAL), None);
    }
}

#[test]
fn what_only_looks_like_identity_stays() {
    for text in [
        "someone@example.com and other@sub.example.org",
        "a@b.test, c@d.invalid, me@localhost",
        "git clone git@github.com:org/repo.git",
        "noreply@github.com",
        "@pytest.mark.parametrize",
        "\\n@app.route('/')",
        "img@2x.png",
        "lodash@4.17.21",
        "x = a@b.T",
        "/home/user/project",
        "/home/ubuntu/x /home/runner/work /home/node/app /home/agent",
        "/home/$USER/x /home/<name>/y /home/*/z",
        "https://example.com/home/products",
        "C:\\Users\\Public\\Documents",
        "8.8.8.8 and 172.32.0.1 and 192.169.1.1",
        "10.0.0.0/8 172.16.0.0/12 192.168.0.0/16",
        "version 10.0.17763.1",
        "took 10.5 s",
        "threading.local()",
        "data = threading.local",
        ".env.local",
        "settings.local.json",
        "host.docker.internal:8080",
        "http://metadata.google.internal/computeMetadata",
    ] {
        let redacted = redact(text, Classes::IDENTITY);
        assert_eq!(redacted.text, text);
        assert_eq!(fires(text, Classes::IDENTITY), None);
    }
}

#[test]
fn a_password_drawn_without_a_digit_is_found_and_a_name_in_camel_case_is_none() {
    let drawn = ["kJhGfRtY", "uIoPasDfGhJkLm"].concat();
    for text in [format!("{{\"user\": \"deploy\", \"password\": \"{drawn}\"}}"), format!("db_password = {drawn}")] {
        assert!(!redact(&text, Classes::CREDENTIAL).text.contains(&drawn), "{text}");
    }
    for text in [
        "passwordField = LoginPasswordInput",
        "\"password\": \"ResetPasswordRequest\"",
        "password: UserCredentialsProvider",
    ] {
        assert_eq!(redact(text, Classes::CREDENTIAL).text, text);
    }
}

#[test]
fn weak_passwords_are_found_as_people_write_them() {
    let weak = ["hunter", "2"].concat();
    for text in [
        format!("password: {weak}"),
        format!("Password = {weak}"),
        format!("PGPASSWORD={weak} psql -h db"),
        format!("the root password is {weak}, as before"),
        format!("db_pass = '{weak}'"),
        format!("dbPass: \"{weak}\""),
        format!("--db-password={weak}"),
        format!("--password '{weak}'"),
        format!("{{'user': 'ada', 'passwd': '{weak}'}}"),
        format!("env:\n  - name: DB_PASSWORD\n    value: {weak}\n"),
        format!("{{\"Name\": \"DB_PASSWORD\", \"Value\": \"{weak}\"}}"),
        format!("mongodb+srv://ada:{weak}@cluster0.mongodb.net/x"),
        format!("https://ada:{weak}@example.com/"),
        format!("setPassword(\"{weak}\")"),
        format!("user=ada&password={weak}&next=/"),
        format!("Server=db;User Id=ada;Password={weak};Encrypt=yes"),
    ] {
        let redacted = redact(&text, Classes::CREDENTIAL);
        assert!(!redacted.text.contains(&weak), "{text}");
        assert_eq!(redacted.fired.iter().map(|fired| fired.count).sum::<usize>(), 1);
    }
}

#[test]
fn classes_are_kept_apart() {
    let token = secret(SAMPLES.iter().find(|sample| sample.rule == "npm-token").expect("a sample"), 1);
    let text = format!("{token} from ada{}engine.io", '@');
    assert_eq!(redact(&text, Classes::CREDENTIAL).text, format!("[REDACTED:npm-token] from ada{}engine.io", '@'));
    assert_eq!(redact(&text, Classes::IDENTITY).text, format!("{token} from [REDACTED:email]"));
    assert_eq!(redact(&text, Classes::ALL).text, "[REDACTED:npm-token] from [REDACTED:email]");
}

#[test]
fn claims_that_overlap_become_one_named_by_the_most_telling() {
    let token = secret(SAMPLES.iter().find(|sample| sample.rule == "stripe-api-key").expect("a sample"), 1);
    let text = format!("password = \"{token}-and-7more\"");
    let redacted = redact(&text, Classes::ALL);
    assert_eq!(redacted.text, "password = \"[REDACTED:stripe-api-key]\"");
    assert_eq!(redacted.fired.len(), 1);
}

#[test]
fn a_secret_beside_an_aws_key_id_goes_with_it() {
    let mut dice = Dice::new(5);
    let id = format!("AKIA{}", dice.string("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567", 16));
    let key = dice.string("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/+", 40);
    for text in [format!("{id},{key}\n"), format!("{id}\n{key}\n"), format!("\"{id}\\n{key}\\n\"")] {
        let redacted = redact(&text, Classes::CREDENTIAL);
        assert!(redacted.text.contains("[REDACTED:aws-access-key-id]"), "{}", redacted.text.len());
        assert!(redacted.text.contains("[REDACTED:aws-secret-access-key]"), "{}", redacted.text.len());
        assert!(!redacted.text.contains(&key));
    }
}

#[test]
fn a_placeholder_of_any_version_is_left_alone_and_hides_nothing_behind_it() {
    let token = secret(SAMPLES.iter().find(|sample| sample.rule == "npm-token").expect("a sample"), 3);
    let text = format!("token = [REDACTED:of-a-later-version]; [REDACTED:x]{token}");
    let redacted = redact(&text, Classes::ALL);
    assert_eq!(redacted.text, "token = [REDACTED:of-a-later-version]; [REDACTED:x][REDACTED:npm-token]");
}

#[test]
fn kinds_with_several_rules_are_reported_once() {
    let ids = ["AKIA", "A3T"].map(|head| {
        let mut dice = Dice::new(3);
        let tail = dice.string("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567", 20 - head.len());
        format!("{head}{tail}")
    });
    let text = ids.join(" ");
    let redacted = redact(&text, Classes::CREDENTIAL);
    assert_eq!(redacted.fired.len(), 1);
    assert_eq!(redacted.fired[0].count, 2);
}

#[test]
fn a_password_with_shell_escapes_is_redacted_whole() {
    for password in [r"Kq7w12\!\!Zr9h34", r"Kq7\&w12\$Zr9\!", r"Kq7w12\\!Zr9h34", r"\!Kq7w12\ Zr9h34"] {
        for rest in [" psql", r"\nnext", r#"\"}"#] {
            let text = format!("PGPASSWORD={password}{rest}");
            assert_eq!(redact(&text, Classes::ALL).text, format!("PGPASSWORD=[REDACTED:password]{rest}"));
        }
    }
}

#[test]
fn technical_facts_are_kept() {
    for text in [
        "Cluster DNS is 10.96.0.10, and pods get 10.244.0.0/16.",
        "curl http://172.17.0.1:8080 or host.minikube.internal",
        "pip install somepkg==10.1.0.27 other>=10.2.0.1",
        r#"{"version": "10.4.1.12"} <AssemblyVersion>10.1.2.3</AssemblyVersion>"#,
        "nvidia-curand-cu12        10.3.5.147",
        "Bump derby from 10.14.2.0 to 10.15.2.0",
        "Downgrade to 10.2.0.4. Then install widget 10.9.0.34",
        "GET /home/widgets returns 404; go to /home/dashboard",
        "@app.route('/home/widgets')",
    ] {
        assert_eq!(redact(text, Classes::ALL).text, text);
    }
}

#[test]
fn identity_data_that_resembles_a_technical_fact_is_redacted() {
    for text in [
        "db-prod 10.3.2.106",
        "Upgrade 10.3.2.106 first",
        "Upgrade nginx on 10.3.2.106",
        "Install nginx to 10.3.2.106",
        "Copy the release to 10.3.2.106",
        "Check the version. 10.3.2.106 is down",
        "curl -v 10.3.2.106",
        "Bad protocol version from 10.3.2.106",
        "Upgrade request from 10.3.2.106",
        "ssh nvidia@10.3.2.106",
        "ip.addr==10.3.2.106",
        "version 10.3.2.106:5432",
        "The office is 10.37.12.0/24",
        "sftp> get /home/alovelace/settings",
    ] {
        assert_eq!(redact(text, Classes::ALL).fired.len(), 1, "{text}");
    }
}

#[test]
fn debug_shows_no_text() {
    let redacted = redact("nothing here, /home/alovelace", Classes::CREDENTIAL);
    assert!(!format!("{redacted:?}").contains("alovelace"));
}

/// Pieces that, glued together at random, make secrets, half secrets, and things that meet in unlucky places.
fn pieces() -> impl Strategy<Value = String> {
    let glue = prop::sample::select(vec![
        "",
        " ",
        "\n",
        "\\n",
        "\"",
        "'",
        "=",
        ": ",
        ":",
        "@",
        "/",
        "-",
        "_",
        ".",
        "[REDACTED:x]",
        "[REDACTED:",
        "]",
        "a",
        "7",
        "password",
        "password=",
        "token: ",
        "secret=\"",
        "api_key",
        "-u ",
        "curl ",
        "://",
        "https://a:",
        "Bearer ",
        "Basic ",
        "EXAMPLE",
        "xxxx",
        "-----BEGIN PRIVATE KEY-----",
        "-----END PRIVATE KEY-----",
        "/home/",
        ".internal",
        ".local",
        "10.1.",
        "eyJ",
        "sk-",
        "AKIA",
        "Q~",
        "is ",
        "--",
        "machine ",
        "max_",
        "_count",
        "é",
        "漢",
        "\u{1b}[31m",
        "\\",
        "==",
        "{",
        "(",
        ",",
    ])
    .prop_map(str::to_owned);
    let sample = (0..SAMPLES.len(), 0..SEEDS, 0..4usize).prop_map(|(which, seed, cut)| {
        let sample = &SAMPLES[which];
        let text = secret(sample, seed);
        let keep = text.len() * (4 - cut) / 4;
        let text = &text[..(0..=keep).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0)];
        if seed % 2 == 0 { text.to_owned() } else { format!("{}{text}{}", sample.before, sample.after) }
    });
    prop_oneof![3 => glue, 2 => sample, 1 => "[ -~]{0,12}", 1 => "\\PC{0,4}"]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: std::env::var("PROPTEST_CASES").ok().and_then(|n| n.parse().ok()).unwrap_or(2000), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn redacting_twice_is_redacting_once(parts in prop::collection::vec(pieces(), 0..14)) {
        let text = parts.concat();
        for classes in [Classes::CREDENTIAL, Classes::IDENTITY, Classes::ALL] {
            let once = redact(&text, classes);
            let spans = super::scan(&text, classes).into_iter().map(|span| (span.range, span.rule));
            prop_assert_eq!(&super::placeholder::render(&text, spans), &*once.text);
            let twice = redact(&once.text, classes);
            prop_assert_eq!(&twice.text, &once.text);
            prop_assert!(twice.fired.is_empty());
            prop_assert_eq!(fires(&once.text, classes), None);
            prop_assert_eq!(fires(&text, classes).is_none(), once.fired.is_empty());
            prop_assert_eq!(once.fired.is_empty(), matches!(once.text, Cow::Borrowed(_)));
        }
    }

    #[test]
    fn no_text_makes_it_panic(text in any::<String>()) {
        redact(&text, Classes::ALL);
    }
}

fn text_files(directory: &Path, out: &mut Vec<PathBuf>) {
    let mut entries: Vec<PathBuf> =
        std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    entries.sort();
    for path in entries {
        if path.is_dir() {
            text_files(&path, out);
        } else {
            out.push(path);
        }
    }
}

/// All lines of the shared data: those of the files, and those inside the strings of JSON files, which is where agents'
/// text is. The rules of gitleaks and the licences are no agents' text.
fn lines(directory: &Path) -> Vec<(String, String)> {
    fn strings(value: &serde_json::Value, out: &mut Vec<String>) {
        match value {
            serde_json::Value::String(text) => out.push(text.clone()),
            serde_json::Value::Array(items) => items.iter().for_each(|item| strings(item, out)),
            serde_json::Value::Object(fields) => fields.values().for_each(|item| strings(item, out)),
            _ => {}
        }
    }
    let mut files = Vec::new();
    text_files(directory, &mut files);
    let mut out = Vec::new();
    for path in files {
        let name = path.strip_prefix(directory).unwrap_or(&path).display().to_string();
        if name.starts_with("gitleaks") || name.starts_with("LICENSES") {
            continue;
        }
        let Ok(text) = std::fs::read_to_string(&path) else {
            continue;
        };
        let mut found = Vec::new();
        let whole = serde_json::Deserializer::from_str(&text).into_iter::<serde_json::Value>();
        for value in whole.map_while(Result::ok) {
            strings(&value, &mut found);
        }
        if found.is_empty() {
            found.push(text);
        }
        out.extend(found.iter().flat_map(|text| text.lines()).map(|line| (name.clone(), line.to_owned())));
    }
    out
}

#[test]
#[ignore = "needs the shared data set"]
fn real_trajectories_raise_few_alarms() {
    let directory = required_data("");
    let lines = lines(&directory);
    // Both together last: what counts is how many lines are changed at all.
    for classes in [Classes::CREDENTIAL, Classes::IDENTITY, Classes::ALL] {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        let mut fired_lines = 0;
        for (at, (name, line)) in lines.iter().enumerate() {
            let redacted = redact(line, classes);
            fired_lines += usize::from(!redacted.fired.is_empty());
            for fired in redacted.fired {
                println!("{classes:?}: {} in {name}, line {at} of all", fired.rule);
                *counts.entry(fired.rule).or_default() += fired.count;
            }
        }
        println!("{classes:?}: {fired_lines} of {} lines fire: {counts:?}", lines.len());
        assert!(fired_lines * 1000 <= lines.len(), "{fired_lines} of {}", lines.len());
    }
}

#[test]
fn rates_are_printed_beside_a_plain_pass_over_the_same_text() {
    let sentence = "The agent ran the tests, read the traceback and changed the parser in src/app.py (10.5 s).\n";
    let mut texts = vec![("clean text", sentence.repeat(40_000))];
    if let Some(directory) = shared_data("") {
        let mut files = Vec::new();
        text_files(&directory, &mut files);
        let all: String = files.iter().filter_map(|path| std::fs::read_to_string(path).ok()).collect();
        texts.push(("all shared files", all));
    }
    // The automaton is built at first use.
    redact("", Classes::ALL);
    for (name, text) in texts {
        let started = std::time::Instant::now();
        let fired = redact(&text, Classes::ALL).fired.len();
        let scan = started.elapsed();
        let started = std::time::Instant::now();
        let sum = text.bytes().fold(0u64, |sum, byte| sum.wrapping_mul(31).wrapping_add(u64::from(byte)));
        let pass = started.elapsed();
        println!(
            "{name}, {:.1} MB: {:.0} MB/s, {:.1} times one multiply-add a byte ({fired} kinds, sum {sum})",
            text.len() as f64 / 1e6,
            text.len() as f64 / 1e6 / scan.as_secs_f64(),
            scan.as_secs_f64() / pass.as_secs_f64(),
        );
        assert_eq!(name == "clean text", fired == 0);
    }
}

/// The gitleaks rules, read from its configuration by hand: id, expression, keywords.
fn gitleaks(directory: &Path) -> Vec<(String, String)> {
    let Ok(text) = std::fs::read_to_string(directory.join("gitleaks/gitleaks.toml")) else {
        return Vec::new();
    };
    let field = |block: &str, name: &str, open: &str, close: &str| {
        let from = block.split_once(&format!("\n{name} = {open}"))?.1;
        Some(from.split_once(close)?.0.to_owned())
    };
    text.split("[[rules]]")
        .skip(1)
        .filter_map(|block| Some((field(block, "id", "\"", "\"")?, field(block, "regex", "'''", "'''")?)))
        .collect()
}

/// The expression without what a generator cannot draw (anchors, word ends) and with sets narrowed to what people write
/// in ASCII.
fn generative(expression: &str) -> String {
    let expression = expression
        .replace(r#"(?:[\x60'"\s;]|\\[nrt]|$)"#, "\"")
        .replace(r#"(?:[\x60'"\s;]|\\[nr]|$)"#, "\"")
        // How all its rules by name tie name and value; drawn at random it gives ties that nobody writes.
        .replace(r"[\w.-]{0,50}?", "")
        .replace(r"(?:[ \t\w.-]{0,20})", "_key")
        .replace(r#"[\s'"]{0,3}(?:=|>|:{1,3}=|\|\||:|=>|\?=|,)"#, "=")
        .replace(r#"[\s'"]{0,3})(?:=|>|:{1,3}=|\|\||:|=>|\?=|,)"#, ")=")
        .replace(r#"[\x60'"\s=]{0,5}"#, "\"")
        .replace("(?i)", "")
        .replace("(?i:", "(?:")
        .replace("(?-i:", "(?:")
        .replace("(?s:.)", "[!-~]")
        .replace("(?s)", "")
        .replace(r"[\s\S-]", "[A-Za-z0-9+/=]")
        .replace(r"[\S]", "[!-~]");
    let mut out = String::new();
    let mut in_set = false;
    let mut chars = expression.chars();
    while let Some(next) = chars.next() {
        let set = match next {
            '\\' => match chars.next() {
                Some('w') => "0-9A-Za-z_",
                Some('d') => "0-9",
                Some('s') => " ",
                Some('S') => "!-~",
                Some('b' | 'A' | 'z') => continue,
                Some(escaped) => {
                    out.push('\\');
                    out.push(escaped);
                    continue;
                }
                None => break,
            },
            '.' if !in_set => "!-~",
            '^' | '$' if !in_set => continue,
            _ => {
                in_set = match next {
                    '[' => true,
                    ']' => false,
                    _ => in_set,
                };
                out.push(next);
                continue;
            }
        };
        if in_set {
            out.push_str(set);
        } else {
            out.push_str(&format!("[{set}]"));
        }
    }
    out
}

/// Rules of gitleaks of whose draws fewer than [`CAUGHT_MIN_PERCENT`] are caught here, and why that is right.
const NOT_CAUGHT: &[(&str, &str)] = &[
    ("asana-client-id", "names a client, and is no secret"),
    ("discord-client-id", "names a client, and is no secret"),
    ("linkedin-client-id", "names a client, and is no secret"),
    ("sumologic-access-id", "names a client, and is no secret"),
    ("flutterwave-public-key", "is published with every page"),
    ("mapbox-api-token", "begins with pk: is published with every page"),
    ("curl-auth-user", "drawn without the command that it stands in"),
    ("freemius-secret-key", "drawn of marks that no key has"),
    ("hashicorp-tf-password", "drawn in two pairs of quotation marks"),
    ("jwt", "drawn of letters that no header reads from"),
    ("jwt-base64", "drawn of letters that no header reads from"),
    ("kubernetes-secret-yaml", "drawn without the lines that make it YAML"),
    ("private-key", "drawn with a heading that no key has"),
    ("sendgrid-api-token", "drawn without the dot between its halves"),
    ("slack-app-token", "drawn with numbers of one digit"),
    ("slack-webhook-url", "drawn with other marks for the dots of the host"),
    ("generic-api-key", "drawn as short as ten letters, and as words that are joined"),
    ("nuget-config-password", "drawn with marks that begin a reference, such as $ and %"),
    ("sourcegraph-access-token", "a third is drawn as any 40 hex digits, which commits have"),
    ("stripe-access-token", "one in fourteen is drawn shorter than such a key is"),
    ("square-access-token", "half are drawn shorter than such a token is"),
];

/// Rules of gitleaks of which nothing can be drawn, and why.
const NOT_DRAWN: &[(&str, &str)] = &[("curl-auth-header", "ends where no word does (\\B), which no generator draws")];

/// Of each rule's draws so many are caught, in percent.
const CAUGHT_MIN_PERCENT: usize = 95;

/// What other people's rules for the same providers catch in generated text and ours do not.
#[test]
#[ignore = "needs the shared data set"]
fn samples_of_gitleaks_rules_are_caught() {
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;
    const TRIES: usize = 200;
    let directory = required_data("");
    let rules = gitleaks(&directory);
    let mut runner = TestRunner::deterministic();
    let (mut tried, mut caught, mut unmade, mut gaps) = (0, 0, Vec::new(), Vec::new());
    for (id, expression) in &rules {
        let made = proptest::string::string_regex(&generative(expression));
        let Ok(strategy) = made else {
            unmade.push(id.as_str());
            continue;
        };
        let draws = (0..TRIES).map(|_| strategy.new_tree(&mut runner).expect("it draws").current());
        let missed: Vec<String> =
            draws.filter(|text| fires(&format!("value: {text}\n"), Classes::CREDENTIAL).is_none()).collect();
        tried += TRIES;
        caught += TRIES - missed.len();
        let reason = NOT_CAUGHT.iter().find(|(other, _)| other == id).map(|(_, reason)| reason);
        let is_gap = 100 * missed.len() > (100 - CAUGHT_MIN_PERCENT) * TRIES;
        if let Some(first) = missed.first() {
            println!("{id}: {} of {TRIES} missed, such as {first:?}", missed.len());
        }
        match (is_gap, reason) {
            (true, None) => gaps.push(format!("{id}: {} of {TRIES} missed", missed.len())),
            (false, Some(reason)) => gaps.push(format!("{id} is caught, though '{reason}'")),
            _ => {}
        }
    }
    println!(
        "{} rules, {} without a generator: {unmade:?}; {caught} of {tried} samples caught",
        rules.len(),
        unmade.len()
    );
    assert_eq!(gaps, Vec::<String>::new(), "close these, or say why not");
    let not_drawn: Vec<&str> = NOT_DRAWN.iter().map(|(id, _)| *id).collect();
    assert_eq!(unmade, not_drawn, "let the generator draw these, or say why not");
}

/// Fragments that, repeated, wake rules at every step without ending in a claim, or only late.
#[test]
fn time_stays_linear_in_hostile_text() {
    const FRAGMENTS: &[&str] = &[
        "eyJ-",
        "eyJ",
        "eyJa.",
        "sk-",
        "sk_live_",
        "ghp_",
        "AKIA",
        "xoxb-1-",
        "://a:",
        "://a:b@",
        "@",
        "a@b.",
        "a.",
        "/home/",
        "Q~",
        ":AA",
        "-us",
        "AAAAAAAAAA",
        "LS0tLS1CRUdJTi",
        "-----BEGIN PRIVATE KEY-----",
        "-----BEGIN PRIVATE KEY-----\n",
        "-----END PRIVATE KEY-----",
        "-----BEGIN PRIVATE KEY-----\nabc\n----",
        "PuTTY-User-Key-File-",
        "PuTTY-User-Key-File-2: x\n",
        "password=",
        "password=\"",
        "password",
        "token: ",
        "token ",
        "key=",
        "_key=\\\"",
        "\\",
        "\\\"",
        "Bearer ",
        "basic ",
        "curl -u ",
        "curl ",
        "machine a login b ",
        "[REDACTED:",
        "[REDACTED:x]",
        "10.",
        "10.1.",
        ".local",
        "a.internal.",
        "kind: secret\n",
        "kind: secret\ndata:\n  a: b\n",
        "data:\n kind: secret\n",
        "datadog ",
        "|",
        "%",
        "1/",
        "t1.",
        "pat.",
        "SG.",
        "hooks.slack.com/services/",
        "a_",
        "-",
        "=",
        "\n",
        "é",
        "MT",
        "|123456789012345|",
        "aws_secret ",
        "\"auth\"",
        "name: token\n",
        "C:\\Users\\a ",
        "\\Users\\",
        "secret secret_",
        "-----END PRIVATE KEY-----\nabcdefghijklmnopqrstuvwxyzabcdefghijklmnop\n",
        "Proc-Type: 4\n",
        "AKIA2345672345672345 ",
    ];
    // The bytes that rules read, not the time they take, which depends on what else the machine does. Quadratic work
    // would be sixteen times as much for four times the text.
    const RATIO: u64 = 7;
    let mut slowest = (0.0, "");
    for fragment in FRAGMENTS {
        let work = |bytes: usize| {
            let text = fragment.repeat(bytes / fragment.len());
            super::haystack::work::BYTES.set(0);
            let started = std::time::Instant::now();
            redact(&text, Classes::ALL);
            (super::haystack::work::BYTES.get(), started.elapsed().as_secs_f64())
        };
        let ((small, _), (large, seconds)) = (work(64 << 10), work(256 << 10));
        if seconds > slowest.0 {
            slowest = (seconds, fragment);
        }
        assert!(large < small.max(1000) * RATIO, "{small} and {large} for {fragment:?}");
    }
    println!("slowest: {:?}, {:.1} MB/s", slowest.1, 0.262_144 / slowest.0);
}
