//! Credentials that a sentence states: "the password for staging is …", "log in as admin / …".
//!
//! A cue word marks the sentence, and the value is found by its place and by not being an ordinary word. That needs
//! no grammar, so it works for any language whose word for "password" is listed.

use super::{
    identifiers::{is_labelled, is_pinned},
    judge::{MAX_DEPTH, Scan},
};
use crate::sanitize::{
    marker,
    names::{ATTRIBUTES, Role, SETTINGS, TABLE_KEYS, is_other_cue, is_password_word, is_plain_key_field, makes_secret},
    shape::{SIZES, Shape, is_plain},
    span::PrivacyReason,
    terms::{is_algorithm, is_term},
    text::{MAX_VALUE_BYTES, head, is_variable_name, quotation, range_in, trim_punctuation},
    tool_form::has_form_of_tool,
    words::{among, is_digits, is_function_word, is_listed, pieces, segments},
};

/// Words that link a name to its value, in several languages.
const COPULAS: &str = "is was be to = : ist lautet es est é è är er to это равен jest je 是 为 為 は 는 은";
/// Words after which a code classifies something, and opens nothing.
const CLASSIFICATIONS: &str = "reason billing diagnosis procedure tariff tax fare ledger category resolution";
/// Words after a cue in which its value is looked for.
const REACH: usize = 10;

#[derive(Clone, Copy)]
struct Word<'t> {
    text: &'t str,
    is_quoted: bool,
    ends_clause: bool,
}

/// A word that announces a credential, with its neighbours.
struct Cue<'w, 't> {
    text: &'t str,
    /// It means "password", and is not one of the weaker cues.
    is_password: bool,
    before: &'w [Word<'t>],
    after: &'w [Word<'t>],
}

impl Cue<'_, '_> {
    /// The name of the values that it announces.
    fn name(&self) -> &'static str {
        if self.is_password { "password" } else { "credential" }
    }

    fn follows(&self, list: &str) -> bool {
        self.before.last().is_some_and(|word| among(word.text, list))
    }

    /// Whether it names the credential itself, and not an action such as logging in.
    fn is_noun(&self) -> bool {
        self.is_password || among(self.text, "token secret key credentials creds otp sudo")
    }

    /// Whether its sentence may be about logging in.
    fn is_login(&self) -> bool {
        self.is_password
            || !among(self.text, "key token code log logs sign signs sudo")
            || self.after.first().is_some_and(|word| among(word.text, "in into on"))
    }

    /// Whether it mostly means something else, as in "token delimiters" and "the key is idempotent".
    fn is_everyday_noun(&self) -> bool {
        among(self.text, "token key")
    }

    /// Whether a user's name and password may follow it.
    fn takes_pair(&self) -> bool {
        self.is_password
            || !self.text.is_ascii()
            || among(self.text, "login log logs sign signs credential credentials creds")
    }

    /// Whether `value` may be what it announces. Only the word "password" outweighs the form of a term.
    fn admits(&self, value: &str) -> bool {
        if among(self.text, "pin") {
            return value.contains(|c: char| c.is_ascii_digit()) && !has_form_of_tool(value);
        }
        self.is_password
            || self.is_made_up(value)
            || !is_term(value) && (!self.is_everyday_noun() || looks_like_credential(value))
    }

    /// Whether uncommon words are strung together as in `sandbox-walrus-key`. The key of a table may have two.
    fn is_made_up(&self, value: &str) -> bool {
        let parts = if self.is_everyday_noun() { 3 } else { 2 };
        self.after.first().is_some_and(|word| word.text == value)
            && self.is_noun()
            && segments(value).count() >= parts
            && !value.contains([' ', '.', '/', ':'])
            && segments(value).any(|part| part.len() > 3 && !is_term(part))
    }

    /// Whether its sentence is about something other than the value of a credential.
    fn is_false_alarm(&self) -> bool {
        let Self { text, after, .. } = *self;
        let is_table_key = among(text, "key") && self.follows(TABLE_KEYS);
        // "The token algorithm is RS256."
        let is_attribute = after.first().is_some_and(|word| !word.is_quoted && ATTRIBUTES.contains(word.text))
            && after.get(1).is_some_and(|word| is_function_word(word.text));
        let is_other_phrase = among(text, "phrase") && self.follows("a an any each this that");
        let is_other_code = among(text, "code") && self.follows(CLASSIFICATIONS);
        if is_table_key || is_attribute || is_other_phrase || is_other_code || self.is_phrase_to_copy() {
            return true;
        }
        if self.is_password {
            return false;
        }
        let is_name = after.iter().take(2).any(|word| among(word.text, "named renamed called"));
        // A parser's "unexpected token", or a table's "missing key".
        let is_syntax = self.follows("unexpected invalid missing unknown duplicate exit status error");
        let is_log_file = among(text, "log logs") && !after.iter().any(|word| among(word.text, "in into on"));
        is_name || is_syntax || is_log_file || qualifies_subject(text, after)
    }

    /// Whether it is a part of some text, as in "copy the date phrase verbatim".
    fn is_phrase_to_copy(&self) -> bool {
        let [.., verb, _article, kind] = self.before else { return false };
        among(self.text, "phrase")
            && among(verb.text, "copy quote keep extract")
            && !makes_secret(kind.text)
            && self.after.first().is_some_and(|next| !next.is_quoted && is_lower_case(next.text))
            && !self.before.iter().chain(self.after).any(|word| is_other_cue(word.text) || looks_chosen(word.text))
    }

    /// Whether a comma after it would precede an instruction, as in "for a lost password, answer …".
    fn ends_general_condition(&self) -> bool {
        let is_general = self.before.iter().rev().take(2).any(|word| among(word.text, "a an any"));
        let is_condition = self.before.iter().rev().take(4).any(|word| among(word.text, "for after before about"));
        let [verb, _, ..] = self.after else { return false };
        let may_be_verb = is_lower_case(verb.text) && !verb.is_quoted && !verb.ends_clause;
        is_general && is_condition && may_be_verb && !starts_passphrase(self.after)
    }

    /// Whether the word at `at` after the cue stands where a value would. `previous` is the word before that one.
    fn expects_value(&self, at: usize, previous: &str, follows_copula: bool) -> bool {
        let word = &self.after[at];
        if self.is_password {
            at == 0 || follows_copula || word.is_quoted && !word.text.contains(' ') || !is_latin(self.text)
        } else if self.is_noun() {
            let stands_out = word.is_quoted || looks_like_credential(word.text) || self.is_made_up(word.text);
            let is_named = at == 0 && self.text != "sudo" && stands_out;
            is_named || follows_copula && at <= 5 && previous != ":"
        } else {
            self.is_login()
                && at <= 4
                && among(previous, "and with")
                && !among(self.text, "pass auth")
                && word.text.len() >= 9
                && !word.is_quoted
                && is_lower_case(word.text)
        }
    }
}

impl<'t> Scan<'t> {
    pub(super) fn statements(&mut self) {
        self.text.lines().for_each(|line| self.sentences(line, 0));
    }

    fn sentences(&mut self, line: &'t str, depth: usize) {
        let words = split(line);
        for (at, word) in words.iter().enumerate() {
            let before = &words[at.saturating_sub(REACH)..at];
            let after = &words[at + 1..];
            let after = if word.ends_clause { &[] } else { &after[..after.len().min(REACH)] };
            if word.is_quoted && word.text.contains(' ') {
                let is_code = self.before(word.text).ends_with('`');
                if !is_code
                    && before.last().is_some_and(|it| among(it.text, "type enter answer"))
                    && could_be_chosen(word)
                    && !word.text.ends_with('?')
                {
                    self.add(word.text, "input", PrivacyReason::Credential);
                } else if depth < MAX_DEPTH {
                    self.sentences(word.text, depth + 1);
                }
            } else if is_variable_name(word.text) && word.text.len() > 3 && !among(word.text, "password identified") {
                self.setting(word.text, after);
            } else if is_verb(word.text, before, after) || is_plain_key(word, after) {
                continue;
            } else if is_typed_number(word.text, before) {
                self.add(word.text, "input", PrivacyReason::Credential);
            } else if word.text.eq_ignore_ascii_case("identified")
                && after.first().is_some_and(|next| among(next.text, "by with"))
                || is_password_word(word.text)
                || takes_password(word.text)
            {
                self.statement(&Cue { text: word.text, is_password: true, before, after });
            } else if is_other_cue(word.text) {
                self.statement(&Cue { text: word.text, is_password: false, before, after });
            } else if !word.is_quoted && !is_only_letters(word.text) && !is_named_thing(before) {
                self.unexplained(word.text);
            }
        }
    }

    /// A sentence may offer a password without calling it one: "use harbor42 on staging".
    fn unexplained(&mut self, word: &'t str) {
        // Neither a numbered name nor an uncommon word has other characters.
        if !word.chars().all(|c| c.is_alphanumeric() || matches!(c, '-' | '_')) {
            return;
        }
        let is_uncommon = |piece: &&str| !is_digits(piece) && !is_plain(piece);
        let is_joined = |it: &[&str]| is_digits(it[1]) && it[0].len() > 3 && it[2].len() > 3 && !word.contains('-');
        let has_number = pieces(word).any(|piece| is_digits(piece) && piece.len() > 1 && !SIZES.contains(piece))
            || pieces(word).collect::<Vec<_>>().windows(3).any(is_joined);
        if is_term(word)
            || segments(word).any(|part| part.len() > 1 && is_function_word(part)) && !word.contains(char::is_numeric)
        {
            return;
        }
        if is_numbered_name(word) {
            return self.add(word, "", PrivacyReason::Unfamiliar);
        }
        let needed = if has_number {
            1
        } else if segments(word).count() > 2 {
            2
        } else {
            return;
        };
        if !word.starts_with('-')
            && Shape::of(word) == Shape::Uncommon
            && word.chars().all(|c| c.is_alphanumeric() || c == '-')
            && marker::find(word).next().is_none()
            && pieces(word).filter(is_uncommon).count() >= needed
        {
            self.add(word, "", PrivacyReason::Unfamiliar);
        }
    }

    /// "Set NAME to VALUE".
    fn setting(&mut self, name: &str, after: &[Word<'t>]) {
        let role = Role::of(name);
        let verb = after.iter().take(3).position(|word| among(word.text, COPULAS) && word.text != ":");
        let value = verb.and_then(|at| after[at + 1..].iter().find(|word| !among(word.text, COPULAS)));
        if let Some(value) = value.filter(|value| {
            could_be_chosen(value) && (role == Role::Credential || name.contains('_') && !is_term(value.text))
        }) {
            self.judge(value.text, name, role);
        }
    }

    fn statement(&mut self, cue: &Cue<'_, 't>) {
        if !cue.is_false_alarm() {
            self.values_after(cue);
            self.values_before(cue);
        }
    }

    fn values_after(&mut self, cue: &Cue<'_, 't>) {
        let is_login = cue.is_login();
        let mut previous = cue.text;
        for (at, word) in cue.after.iter().enumerate() {
            if among(word.text, "now just still always simply") {
                continue;
            }
            let follows_copula = among(previous, COPULAS) && (previous != "to" || at <= 2) && !is_participle(word);
            // "The public key with fingerprint VALUE".
            let may_be_id = !cue.is_password && !follows_copula && word.text.contains(|c: char| c.is_ascii_digit());
            if may_be_id && is_labelled(self.before(word.text)) {
                break;
            }
            let is_verb = at == 0 && self.before(word.text).ends_with(", ") && cue.ends_general_condition();
            let is_value = !is_verb && cue.expects_value(at, previous, follows_copula);
            let may_be_phrase = cue.is_password && is_value || is_login && at == 1 && previous == "with";
            let is_pin = at <= 3
                && is_digits(word.text)
                && word.text.len() >= 4
                && (among(cue.text, "pin code otp") || is_login && previous == "with");
            let is_phrase = may_be_phrase && starts_passphrase(&cue.after[at..]);
            let is_generated = Shape::of(word.text) == Shape::Opaque;
            let is_in_list = cue.after.get(at + 1).is_some_and(|next| next.text == "/");
            let is_password = |it: &&str| !is_term(it) && (cue.takes_pair() || it.contains(char::is_numeric));
            if is_login
                && !is_in_list
                && let Some(password) = password_of_pair(word, previous).filter(is_password)
            {
                self.add(password, cue.name(), PrivacyReason::Credential);
            } else if !is_phrase && (!cue.admits(word.text) || cue.is_everyday_noun() && !is_value && !is_generated) {
                // The sentence may still name the value later.
            } else if is_value && could_be_chosen(word) || is_phrase {
                let last = if may_be_phrase { end_of_passphrase(&cue.after[at..]).unwrap_or(word) } else { word };
                let range = range_in(self.text, word.text).start..range_in(self.text, last.text).end;
                self.add(&self.text[range], cue.name(), PrivacyReason::Credential);
            } else if is_pin
                || looks_chosen(word.text)
                || cue.is_password && is_value && has_every_class(word.text)
                || cue.is_password && previous == "to" && matches!(Shape::of(word.text), Shape::Number(6..))
            {
                self.add(word.text, cue.name(), PrivacyReason::Credential);
            }
            if word.ends_clause && !word.is_quoted {
                break;
            }
            previous = word.text;
        }
    }

    /// "Use VALUE as the password", and languages that put the value first.
    fn values_before(&mut self, cue: &Cue<'_, 't>) {
        let before = cue.before;
        for (at, word) in before.iter().enumerate() {
            let next = before.get(at + 1).map_or("", |next| next.text);
            // In "sign in to NAME as admin with the password", the cue is not what follows "as".
            let is_predicate = before.iter().skip(at + 2).all(|it| !among(it.text, "with and using for in from"));
            let is_equated = among(next, "as is als comme como come ist est es") && before.len() - at <= 5;
            // "Use VALUE to unlock".
            let is_means = next == "to" && at + 2 == before.len() && !word.is_quoted && is_lower_case(word.text);
            let is_value = is_equated && is_predicate && cue.is_noun() && cue.text != "sudo"
                || is_means && cue.is_login()
                || cue.is_password && !is_latin(cue.text);
            let is_chosen = is_value && could_be_chosen(word) || cue.is_password && looks_chosen(word.text);
            if is_chosen && cue.admits(word.text) {
                self.add(word.text, cue.name(), PrivacyReason::Credential);
            }
        }
    }
}

/// Whether a word is the field `"key"` or `"phrase"`, whose value the rule for assignments judges.
fn is_plain_key(word: &Word<'_>, after: &[Word<'_>]) -> bool {
    word.is_quoted && after.first().is_some_and(|next| next.text == ":") && is_plain_key_field(word.text)
}

/// The value in "admin / VALUE" or "admin:VALUE". `previous` is the word before `word`.
fn password_of_pair<'t>(word: &Word<'t>, previous: &str) -> Option<&'t str> {
    let text = match word.text.split_once(['/', ':']) {
        Some((first, second))
            if first.contains(char::is_alphanumeric) && !second.contains(['/', '.', ':']) && !is_pinned(word.text) =>
        {
            second
        }
        _ if previous == "/" => word.text,
        _ => return None,
    };
    could_be_chosen(&Word { text, ..*word }).then_some(text)
}

/// The last word of the passphrase that `words` start with, if they start with one.
fn end_of_passphrase<'w, 't>(words: &'w [Word<'t>]) -> Option<&'w Word<'t>> {
    let phrase = words.split_inclusive(|word| word.ends_clause || word.is_quoted).next()?;
    if !starts_passphrase(phrase) {
        return None;
    }
    phrase.iter().take_while(|word| is_lower_case(word.text) && !is_function_word(word.text)).last()
}

/// Whether words in camel case end in a number, as `storeKite88` does. Many passwords have this form, and few names.
fn is_numbered_name(word: &str) -> bool {
    let parts: Vec<&str> = pieces(word).collect();
    let [words @ .., number] = &parts[..] else { return false };
    word.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
        && word.contains(char::is_uppercase)
        && words.len() >= 2
        && words.iter().all(|it| it.len() > 2 && it.bytes().skip(1).all(|b| b.is_ascii_lowercase()))
        && is_digits(number)
        && !SIZES.contains(number)
}

/// Whether a cue only qualifies the subject of its sentence, as in "the token audience is …".
fn qualifies_subject(cue: &str, after: &[Word<'_>]) -> bool {
    let [noun, verb, ..] = after else { return false };
    let is_noun = !noun.is_quoted && !is_function_word(noun.text) && !noun.ends_clause;
    let is_other_thing = !is_other_cue(noun.text) && !is_password_word(noun.text) && !among(noun.text, "string today");
    let is_known = is_listed(&noun.text.to_lowercase()) || is_labelled(noun.text) || among(noun.text, "id");
    among(cue, "token key secret") && is_noun && is_other_thing && is_known && among(verb.text, "is are")
}

/// Whether a cue is a verb, as in "pin the version", "pass --force" and "the tests must pass".
fn is_verb(cue: &str, before: &[Word<'_>], after: &[Word<'_>]) -> bool {
    let previous = before.last().filter(|word| !word.ends_clause).map_or("", |word| word.text);
    let next = after.first().map_or("", |word| word.text);
    let may_be_verb = || previous.is_empty() || among(previous, "must should to will not and so then always tests");
    match cue {
        "pin" | "Pin" => may_be_verb() && !is_digits(next) && !among(next, COPULAS),
        "pass" | "Pass" => {
            next.starts_with('-') || next.contains('=') || among(previous, "must should will tests only")
        }
        _ => false,
    }
}

/// Whether the preceding words show a word to be the name of a package, a target or the like.
fn is_named_thing(before: &[Word<'_>]) -> bool {
    before.iter().any(|it| it.text.eq_ignore_ascii_case("install") || it.text.eq_ignore_ascii_case("add"))
        || before.last().is_some_and(|it| SETTINGS.contains(it.text) && !is_function_word(it.text))
}

/// Whether a word is a PIN that the sentence says to type.
fn is_typed_number(word: &str, before: &[Word<'_>]) -> bool {
    is_digits(word) && word.len() >= 4 && before.last().is_some_and(|it| among(it.text, "type enter typing entering"))
}

/// Whether a word opens a call such as `client.login(`.
fn takes_password(word: &str) -> bool {
    let callee = word.strip_suffix('(').map(|it| it.trim_end_matches('=').rsplit(['.', '_', ' ']).next().unwrap_or(it));
    callee.is_some_and(|name| among(name, "login auth authenticate httpbasicauth password setpassword"))
}

fn is_latin(word: &str) -> bool {
    word.starts_with(|c: char| c < '\u{250}')
}

/// Most words are, and without a cue none of them is taken for a password.
fn is_only_letters(word: &str) -> bool {
    word.bytes().all(|b| b.is_ascii_alphabetic())
}

fn is_lower_case(word: &str) -> bool {
    word.bytes().all(|b| b.is_ascii_lowercase())
}

/// Whether a word after "is" continues the sentence, as in "the token is minted by the server".
fn is_participle(word: &Word<'_>) -> bool {
    !word.is_quoted && is_lower_case(word.text) && ["ed", "ly", "able"].iter().any(|it| word.text.ends_with(it))
}

/// As in "my passcode doesn't work".
fn is_negated_verb(word: &str) -> bool {
    let verb = word.strip_suffix("n't").or(word.strip_suffix("n’t"));
    verb.is_some_and(|verb| is_function_word(verb) || among(verb, "wo ca"))
}

/// Whether a word in the place of a value can be one, rather than the sentence's next word.
fn could_be_chosen(word: &Word<'_>) -> bool {
    let text = word.text;
    if !word.is_quoted && is_negated_verb(text) {
        return false;
    }
    let is_reference = is_variable_name(text) && text.contains('_') || text.starts_with('-') || text.contains(['(', '='])
        // A lookup, such as `os.environ["NAME"]`.
        || text.strip_suffix('[').is_some_and(|table| table.contains('.'))
        // A pattern, such as `user:{id}`.
        || text.contains('{') && text.contains('}') && Shape::of(text) != Shape::Opaque;
    match Shape::of(text) {
        Shape::Opaque => !is_reference,
        Shape::Number(_) => text.len() >= 4,
        Shape::Uncommon => {
            !is_reference
                && !text.contains("[REDACTED")
                && (word.is_quoted || is_latin(text))
                && !is_password_word(text)
        }
        Shape::Common => {
            let has_other_part = segments(text).any(|part| !is_listed(&part.to_lowercase()));
            !is_reference && !text.contains([' ', '.', '/', '_']) && text.len() > 4 && has_other_part
        }
        Shape::Inert | Shape::Location => false,
    }
}

/// Whether a word has the capital, the small letter and the digit that password rules demand.
fn has_every_class(word: &str) -> bool {
    let is_word = word.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    is_word && [char::is_uppercase, char::is_lowercase, char::is_numeric].iter().all(|class| word.contains(*class))
}

/// Whether a word is generated, a long number, or made like a password.
fn looks_like_credential(word: &str) -> bool {
    match Shape::of(word) {
        Shape::Opaque | Shape::Number(6..) => true,
        Shape::Uncommon => word.contains(|c: char| c.is_ascii_digit()) || looks_chosen(word),
        _ => false,
    }
}

/// Whether a word anywhere near a cue looks like a password: uncommon words with a number, or several of them joined.
fn looks_chosen(word: &str) -> bool {
    let is_joined = word.matches('-').count() >= 2;
    let has_number = word.contains(|c: char| c.is_ascii_digit());
    !word.contains([' ', '/', '.', '=', ':', '(', '_', '[', '{'])
        && word.starts_with(|c: char| c.is_ascii_alphanumeric())
        && !is_algorithm(word)
        && match Shape::of(word) {
            Shape::Opaque => true,
            Shape::Uncommon => has_number || is_joined,
            _ => false,
        }
}

/// Whether `words` start with three or more lower-case words that do not form a sentence.
fn starts_passphrase(words: &[Word<'_>]) -> bool {
    let clause = words.split_inclusive(|word| word.ends_clause).next().unwrap_or_default();
    let run =
        clause.iter().take_while(|word| !word.is_quoted && is_lower_case(word.text) && !is_function_word(word.text));
    run.clone().count() >= 3 && run.filter(|word| could_be_chosen(word)).count() >= 2
}

/// The words of a line. Scripts without spaces are split from the Latin words in them.
fn split(line: &str) -> Vec<Word<'_>> {
    let mut words = Vec::new();
    let mut rest = line;
    loop {
        // Most words are plain letters before a space, which need none of the checks below.
        rest = rest.trim_ascii_start();
        let letters = rest.bytes().take(MAX_VALUE_BYTES).take_while(u8::is_ascii_alphabetic).count();
        if letters > 0 && rest[letters..].starts_with(' ') {
            words.push(Word { text: &rest[..letters], is_quoted: false, ends_clause: false });
            rest = &rest[letters..];
            continue;
        }
        rest =
            rest.trim_start_matches(|c: char| c.is_whitespace() || matches!(c, '(' | ',' | '，' | '、' | '（' | '）'));
        let Some(first) = rest.chars().next() else { return words };
        let quoted = quotation(rest);
        let is_quoted = quoted.is_some();
        let (word, after) = quoted.unwrap_or_else(|| rest.split_at(bare_word_length(rest, first)));
        let text = if is_quoted || word == ":" { word } else { trim_punctuation(word) };
        words.push(Word { text, is_quoted, ends_clause: !is_quoted && word.ends_with(['.', ';', '?', '。']) });
        if !is_quoted && word.len() > 1 && word.ends_with(':') {
            words.push(Word { text: &word[word.len() - 1..], is_quoted, ends_clause: false });
        }
        rest = after;
    }
}

/// The length of the unquoted word that `text` starts with. `first` is its first character.
fn bare_word_length(text: &str, first: char) -> usize {
    let is_wide = |c: char| c >= '\u{e00}' && c != '…';
    let ends_word = |c: char| {
        c.is_whitespace() || is_wide(c) != is_wide(first) || matches!(c, '`' | '「' | '“' | '，' | '。' | '"')
    };
    let rest = head(&text[first.len_utf8()..], MAX_VALUE_BYTES);
    let end = first.len_utf8() + rest.find(ends_word).unwrap_or(rest.len());
    // In `login('VALUE')`, the word ends with the parenthesis.
    text.as_bytes()[..end].windows(2).position(|pair| pair == b"('").map_or(end, |at| at + 1)
}
