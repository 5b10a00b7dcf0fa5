//! Finds the words that belong to an agent's environment, because unlike tasks share them.
//!
//! One customer may bring many tasks too. So a word also needs the writer's clearance, and must not stand where a
//! customer's detail would.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    sync::LazyLock,
};

use folklore_scope::Host;
use folklore_store::run::Step;
use regex::Regex;

use super::{MIN_TASKS, page_labels::PageLabels, run_words::RunWords, word_key::key_of};
use crate::sanitize::{
    calls::urls,
    codes::RECORDS,
    fields::{CONTACTS, FieldKind, IDS},
    judgement::WordJudgement,
    lexicon::{Lexicon, WordClass, is_everyday_word},
    operator::Operator,
    sentence::{PERSONS, tokens},
    sources::{Sources, plain},
    words::{among, pieces, segments},
};

/// So short a part of a host or a constant is an abbreviation, such as `api`.
const MAX_ABBREVIATION_BYTES: usize = 3;
/// A value with more digits may be an account's number, whatever its field is called.
const MAX_DIGITS: usize = 3;
/// A shorter number after "account" may be a ledger's code.
const MIN_ACCOUNT_DIGITS: usize = 5;
/// Beside people and their records, these have values that are one customer's.
const OWNERS: &str = "account acct org organization organisation company workspace household iban policy contract \
    subscription wallet login handle username author assignee";

/// The words of a lesson that are the environment's. Each set holds [keys](key_of).
#[derive(Default)]
pub(super) struct SharedWords {
    /// Channels, tables and parts of paths, which results have shown and calls have used, and constants such as `UNREAD`.
    pub addresses: HashSet<String>,
    /// Hosts, ports, URLs and paths of which no part may be a customer's.
    pub paths: HashSet<String>,
    /// The other URLs on a host that may be a customer's. They need the writer's clearance, even if only the agent wrote them.
    pub doubtful_urls: HashSet<String>,
    /// The names of fields and tables such as `ContactID` and `User`, which a manual may list where a value would stand.
    pub fields: HashSet<String>,
    /// Words that some record has in a name, and that the runs also write in lower case.
    pub common: HashSet<String>,
}

impl SharedWords {
    /// Takes them out of a run's ids and names. A part of a person's id stays.
    pub fn release_from(self, run: &mut RunWords) {
        for address in self.addresses.difference(&run.personal_parts) {
            run.ids.remove(address);
        }
        for field in &self.fields {
            run.ids.remove(field);
            run.names.remove(field);
            run.name_pairs.remove(field);
        }
        run.offered.extend(self.paths);
        run.said.extend(self.doubtful_urls);
        for word in self.common {
            run.names.remove(&word);
            run.lower_case.insert(word.clone());
            run.nouns.insert(word);
        }
    }
}

/// How some runs use each of their words.
#[derive(Debug, Default)]
pub(super) struct WordUses {
    words: HashMap<String, Uses>,
    /// The tasks whose runs have visited each host, without its port.
    hosts: HashMap<String, BTreeSet<usize>>,
    labels: PageLabels,
}

/// Tasks that differ only in their numbers count as one.
#[derive(Debug, Default)]
struct Uses {
    /// The tasks whose calls have it as the value of an argument, or in a path.
    in_calls: BTreeSet<usize>,
    /// The tasks whose calls have it in a URL, before the query.
    in_urls: BTreeSet<usize>,
    /// The tasks whose runs have it in lower case between other words.
    in_prose: BTreeSet<usize>,
    is_in_result: bool,
    is_field: bool,
    /// A result has it as the key of a JSON object.
    is_json_key: bool,
    /// A result has it in capitals, as the value of a field.
    is_constant: bool,
    /// A URL has it as its port.
    is_port: bool,
    /// A query has selected from it.
    is_table: bool,
    /// It has stood for a person, an account or a record.
    is_customers_value: bool,
    is_said_by_user: bool,
}

impl WordUses {
    /// Empty unless `sources` allow shared words.
    pub fn of(sources: &Sources) -> Self {
        let mut uses = Self::default();
        let mut numbers = HashMap::new();
        for (task, steps) in sources.runs().filter(|_| sources.allows_shared_words) {
            let letters: String = task.chars().filter(|c| c.is_alphabetic()).collect();
            let next = numbers.len();
            uses.note_run(*numbers.entry(letters).or_insert(next), task, steps);
        }
        uses
    }

    pub fn shared_in(
        &self,
        lesson: &str,
        judgement: &WordJudgement,
        operator: &Operator,
        run: &RunWords,
    ) -> SharedWords {
        let named: HashSet<String> = judgement.names().flat_map(segments).map(key_of).collect();
        let is_cleared = |word: &str| judgement.clears(word) && !named.contains(&key_of(word));
        let mut lexicon = Lexicon::default();
        let mut shared = SharedWords::default();
        for word in tokens(lesson).chain(segments(lesson)).filter(|word| is_cleared(word)) {
            let key = key_of(word);
            let Some(uses) = self.words.get(&key) else { continue };
            let is_listed = uses.is_in_result && !uses.is_customers_value && !uses.is_said_by_user;
            if is_listed && uses.in_calls.len() >= MIN_TASKS && digits(word) <= MAX_DIGITS {
                shared.addresses.insert(key.clone());
            }
            if uses.is_constant && !uses.is_customers_value && is_made_of_words(word, &mut lexicon) {
                shared.addresses.insert(key.clone());
            }
            if (uses.is_field || uses.is_table) && digits(word) == 0 && FieldKind::of(word).is_some() {
                shared.fields.insert(key.clone());
            }
            if uses.in_prose.len() >= MIN_TASKS && word.chars().all(char::is_lowercase) && !uses.is_customers_value {
                shared.common.insert(key);
            }
        }
        let is_plain_part = |part: &str, lexicon: &mut Lexicon| {
            if self.visits(part) >= MIN_TASKS && !self.may_name_customer(part, operator, run, lexicon) {
                return true;
            }
            let Some(uses) = self.words.get(&key_of(part)) else { return false };
            if uses.is_port && !uses.is_customers_value {
                return true;
            }
            let is_word = part == part.to_lowercase() && lexicon.class(part) == WordClass::Common;
            let is_harmless =
                is_cleared(part) || is_word || uses.in_calls.len() >= MIN_TASKS && part.len() <= MAX_DIGITS;
            is_harmless && !uses.is_customers_value && digits(part) <= MAX_DIGITS
        };
        let origins: HashSet<&str> = urls(lesson).flat_map(|url| url.port.into_iter().chain([url.host])).collect();
        for path in tokens(lesson).filter(|token| token.contains('/') || origins.contains(token)) {
            let host = path.split('/').next().unwrap_or_default();
            if self.visits(host) > 0 && !is_cleared(host) && self.may_name_customer(host, operator, run, &mut lexicon) {
                shared.doubtful_urls.insert(key_of(path));
            } else if path.split('/').filter(|part| !part.is_empty()).all(|part| is_plain_part(part, &mut lexicon)) {
                shared.paths.insert(key_of(path));
            }
        }
        shared
    }

    /// The number of unlike tasks that have visited a host.
    fn visits(&self, host: &str) -> usize {
        self.hosts.get(&without_www(host)).map_or(0, BTreeSet::len)
    }

    /// A subdomain may be a tenant's, and so may a rare domain that a user or a system prompt has named.
    fn may_name_customer(&self, host: &str, operator: &Operator, run: &RunWords, lexicon: &mut Lexicon) -> bool {
        let is_named = |word: &str| self.has(word, |uses| uses.is_said_by_user) || operator.has_prompted(word);
        without_www(host).rsplit('.').enumerate().skip(1).any(|(level, label)| {
            let may_be_name = |word: &str| {
                let is_rare = word.len() > MAX_ABBREVIATION_BYTES && lexicon.class(word) != WordClass::Common;
                if level == 1 { is_rare && is_named(word) } else { is_rare || run.proper_names.contains(word) }
            };
            self.has(label, |uses| uses.is_customers_value)
                || digits(label) > MAX_DIGITS
                || segments(label).any(may_be_name)
        })
    }

    /// Whether the URLs or the page labels of unlike tasks have a word, in the singular or the plural.
    pub fn is_shared_word(&self, word: &str) -> bool {
        let singular = word.trim_end_matches('s');
        let is_in_urls = |form: &str| self.has(form, |uses| uses.in_urls.len() >= MIN_TASKS);
        let is_form = |other: &str| other.trim_end_matches('s').eq_ignore_ascii_case(singular);
        is_in_urls(singular) || is_in_urls(&format!("{singular}s")) || self.labels.shared().any(is_form)
    }

    /// The keys of a map may be tokens, so only an everyday word counts.
    pub fn is_field_name(&self, word: &str) -> bool {
        self.has(word, |uses| uses.is_json_key) && Lexicon::default().class(word) == WordClass::Common
    }

    pub fn shared_labels(&self) -> HashSet<String> {
        self.labels.shared().map(String::from).collect()
    }

    /// The shared labels that a lesson has, and that have an everyday word and no id or full name.
    pub fn labels_in(&self, lesson: &str, run: &RunWords) -> Vec<String> {
        let mut lexicon = Lexicon::default();
        let mut is_controls = |label: &str| {
            let words = Vec::from_iter(pieces(label));
            words.iter().any(|word| lexicon.class(word) == WordClass::Common && !run.names.contains(&key_of(word)))
                && !tokens(label).any(|word| run.ids.contains(&key_of(word)))
                && !words.windows(2).any(|pair| run.name_pairs.contains(&key_of(&pair.concat())))
        };
        self.labels.shared().filter(|label| lesson.contains(label) && is_controls(label)).map(String::from).collect()
    }

    fn has(&self, word: &str, test: impl Fn(&Uses) -> bool) -> bool {
        self.words.get(&key_of(word)).is_some_and(test)
    }

    /// The keys of the values with many digits that have stood for a person, an account or a record.
    pub fn customers_numbers_in<'s>(&'s self, lesson: &'s str) -> impl Iterator<Item = String> + 's {
        let numbers = tokens(lesson).chain(segments(lesson)).filter(|word| digits(word) >= MIN_ACCOUNT_DIGITS);
        numbers.map(key_of).filter(|key| self.words.get(key).is_some_and(|uses| uses.is_customers_value))
    }

    fn note_run(&mut self, task_number: usize, task: &str, steps: &[Step]) {
        let replies = steps.iter().filter(|step| !step.is_call()).map(|step| step.observation.as_str());
        for message in replies.chain([task]) {
            tokens(message).chain(segments(message)).for_each(|word| self.word(word).is_said_by_user = true);
            self.note_prose(task_number, message);
        }
        for call in steps.iter().filter(|step| step.is_call()) {
            let result = plain(&call.observation);
            self.note_prose(task_number, &result);
            tokens(&result).chain(segments(&result)).for_each(|word| self.word(word).is_in_result = true);
            for (label, value) in labelled_values(&result) {
                let uses = self.word(value);
                uses.is_customers_value |= names_customer(label);
                uses.is_constant |= value.chars().all(|c| c.is_uppercase() || c == '_');
                segments(label).chain([label]).for_each(|field| self.word(field).is_field = true);
            }
            let keys = result.match_indices("\":").filter_map(|(end, _)| result[..end].rsplit_once('"'));
            keys.for_each(|(_, key)| self.word(key).is_json_key = true);
            self.labels.note(task_number, &result);
            self.note_hosts(task_number, call);
            self.note_call(task_number, &plain(&call.action));
        }
    }

    fn note_hosts(&mut self, task_number: usize, call: &Step) {
        for host in Host::visited_by(&call.action, &call.observation) {
            let host = host.to_string();
            let (name, port) = host.split_once(':').unwrap_or((&host, ""));
            self.hosts.entry(name.to_owned()).or_default().insert(task_number);
            if !port.is_empty() {
                self.word(port).is_port = true;
            }
        }
    }

    fn note_prose(&mut self, task_number: usize, text: &str) {
        for word in text.split(' ').filter(|word| word.trim_end_matches(['.', ',']).chars().all(char::is_lowercase)) {
            self.word(word).in_prose.insert(task_number);
        }
    }

    fn note_call(&mut self, task_number: usize, call: &str) {
        let tool = call.split([' ', '(']).next().unwrap_or_default();
        for (label, value) in labelled_values(call) {
            // A bare id is that of whatever its tool handles.
            let is_bare = !label.is_empty() && pieces(label).all(|word| among(word, IDS) || among(word, "name key"));
            let uses = self.word(value);
            uses.is_customers_value |= names_customer(if is_bare { tool } else { label });
            uses.is_table |= label.eq_ignore_ascii_case("from");
            uses.in_calls.insert(task_number);
        }
        for word in urls(call).flat_map(|url| segments(url.host).chain(segments(url.path))) {
            self.word(word).in_urls.insert(task_number);
        }
    }

    fn word(&mut self, word: &str) -> &mut Uses {
        self.words.entry(key_of(word)).or_default()
    }
}

fn without_www(host: &str) -> String {
    host.strip_prefix("www.").unwrap_or(host).to_lowercase()
}

/// As `UNREAD` and `C_FIN_ALERTS` are, and a booking's reference is not.
fn is_made_of_words(constant: &str, lexicon: &mut Lexicon) -> bool {
    let words = Vec::from_iter(pieces(constant).filter(|word| word.len() > MAX_ABBREVIATION_BYTES));
    !words.is_empty() && words.iter().all(|word| is_everyday_word(&word.to_lowercase(), lexicon.class(word)))
}

fn digits(word: &str) -> usize {
    word.chars().filter(|c| c.is_numeric()).count()
}

/// Each value of a field, or item of its list, with the field's name, and each part of a path with the part before it.
pub(super) fn labelled_values(text: &str) -> impl Iterator<Item = (&str, &str)> {
    static FIELD: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"(?:(\w+)["']? ?[:=] ?\[?["']?[#@]?|\b((?i:from|join|into|update)) )([\w.-]+)"#)
            .expect("the pattern is valid")
    });
    static LIST: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#"(\w+)["']? ?[:=] ?\[([^\[\]{}]*)\]"#).expect("the pattern is valid"));
    let lists = LIST.captures_iter(text).map(|found| found.extract::<2>());
    let items =
        lists.flat_map(|(_, [label, list])| list.split(',').map(move |it| (label, it.trim_matches([' ', '"', '\'']))));
    let items = items.filter(|(_, item)| !item.is_empty() && !item.contains(' '));
    let fields =
        FIELD.captures_iter(text).filter_map(|it| Some((it.get(1).or(it.get(2))?.as_str(), it.get(3)?.as_str())));
    let paths = text.split(['"', '\'', ' ', '?', '\n']).filter(|word| word.contains('/'));
    fields.chain(items).chain(paths.flat_map(|path| path.split('/').zip(path.split('/').skip(1))))
}

pub(super) fn names_customer(label: &str) -> bool {
    let lists = [PERSONS, RECORDS, CONTACTS, OWNERS];
    pieces(label).any(|word| lists.iter().any(|list| among(word, list) || among(word.trim_end_matches('s'), list)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TASKS: [&str; 3] = ["Report the tide.", "Announce the storm.", "Say that fuel has come."];

    /// What runs share that each look something up, and then make one call.
    fn shared(tasks: &[&str], result: &str, call: &str, cleared: &str) -> SharedWords {
        let mut sources = Sources { allows_shared_words: true, ..Sources::default() };
        let step =
            |action: &str, result: &str| Step { action: action.into(), observation: result.into(), ..Step::default() };
        for task in tasks {
            sources.add_run(task, [step("look_up {}", result), step(call, "ok")]);
        }
        let lesson = "Use `yardnews`, `ss_fleet`, 4471882, jelly, ContactID, api.tides.test/v3/files and /users/rose.";
        let judgement = WordJudgement::new(&[""; 0], &[cleared]);
        WordUses::of(&sources).shared_in(lesson, &judgement, &Operator::default(), &RunWords::default())
    }

    #[test]
    fn a_channel_or_a_path_that_unlike_tasks_use_is_the_environments() {
        let channel = shared(&TASKS, r#"[{"id": "yardnews"}]"#, r#"post {"channel": "yardnews"}"#, "yardnews");
        assert_eq!(channel.addresses, HashSet::from(["yardnews".to_owned()]));
        let sheet = shared(&TASKS, r#"[{"id": "ss_fleet"}]"#, r#"get {"url": "/sheets/ss_fleet/values"}"#, "ss_fleet");
        assert!(sheet.addresses.contains("ssfleet"));
    }

    #[test]
    fn what_may_be_one_customers_is_not() {
        let listed = r#"[{"id": "yardnews"}, {"id": "4471882"}]"#;
        let post = r#"post {"channel": "yardnews"}"#;
        for (tasks, result, call, cleared) in [
            (&TASKS[..], listed, r#"post {"channel": "4471882"}"#, "4471882"),
            (&TASKS, listed, r#"pay {"account": "yardnews"}"#, "yardnews"),
            (&TASKS, listed, r#"get_customer {"id": "yardnews"}"#, "yardnews"),
            (&TASKS, listed, r#"get {"url": "/users/yardnews/orders"}"#, "yardnews"),
            (&TASKS, r#"{"customer_id": "yardnews"}"#, post, "yardnews"),
            (&TASKS, "[]", post, "yardnews"),
            (&TASKS, listed, post, "another"),
            (&["Post 1.", "Post 2.", "Post 3."], listed, post, "yardnews"),
            (&["I am yardnews.", TASKS[1], TASKS[2]], listed, post, "yardnews"),
        ] {
            assert!(shared(tasks, result, call, cleared).addresses.is_empty(), "{tasks:?} {result} {call}");
        }
    }

    #[test]
    fn a_url_passes_by_its_parts_unless_one_stands_for_a_customer() {
        let call = r#"get {"url": "https://api.tides.test/v3/files", "next": "/users/rose"}"#;
        assert_eq!(shared(&TASKS, "[]", call, "api.tides.test").paths, HashSet::from(["apitidestestv3files".into()]));
    }

    #[test]
    fn the_name_of_an_id_field_is_no_id() {
        assert!(shared(&TASKS, r#"{"ContactID": "c7"}"#, "pay {}", "ContactID").fields.contains("contactid"));
        assert!(shared(&TASKS, r#"{"yardnews": "c7"}"#, "pay {}", "yardnews").fields.is_empty());
    }

    #[test]
    fn a_word_that_many_runs_write_in_lower_case_is_common() {
        assert!(shared(&TASKS, "These are jelly cups.", "recall {}", "jelly cups").common.contains("jelly"));
        for result in ["Ask Jelly first.", "customer: jelly"] {
            assert!(shared(&TASKS, result, "recall {}", "jelly cups").common.is_empty(), "{result}");
        }
    }
}
