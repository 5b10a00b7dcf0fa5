//! Credentials that a sentence states: "the password for staging is …", "log in as admin / …".
//!
//! A cue word marks the sentence, and the value is found by its place and by not being an ordinary word. That needs
//! no grammar, so it works for any language whose word for "password" is listed.

use std::sync::LazyLock;

use super::{
    MAX_DEPTH, MAX_VALUE_BYTES, Reason, Scan, head,
    identifiers::{is_labelled, is_pinned},
    is_variable_name, quotation, trim_punctuation,
};
use crate::sanitize::{
    marker,
    names::{ATTRIBUTES, Role, SETTINGS, TABLE_KEYS},
    shape::{SIZES, Shape, is_digits, is_plain, segments},
    words::{among, is_function_word, is_listed, pieces},
};

/// Words for what a person chooses and types, in lower case. They also match at the end of a compound.
const PASSWORDS: &str = "password passwd passphrase passcode passwort kennwort contraseña contrasena senha wachtwoord \
    lösenord adgangskode passord salasana hasło hasła hasłem heslo jelszó şifre parola парол κωδικ 密码 密碼 口令 \
    パスワード 暗証番号 비밀번호 암호 รหัสผ่าน पासवर्ड סיסמ المرور khẩu sandi";
const SHORT_PASSWORDS: &str = "pw pwd pin passe clave phrase mnemonic";
/// Words that often mean something else, and words for logging in.
const OTHER_CUES: &str = "pass key token secret credential credentials creds code otp login log sign auth authenticate \
    sudo bearer license licence combination unlock unlocks unlocked locked logs signs opens decrypt decrypts encrypted schlüssel clé jeton chave chiave ключ токен 密钥 令牌 トークン キー 토큰";
const COPULAS: &str = "is was be to = : ist lautet es est é è är er to это равен jest je 是 为 為 は 는 은";
/// Words after a cue in which its value is looked for.
const REACH: usize = 10;

#[derive(Clone, Copy)]
struct Word<'t> {
    text: &'t str,
    is_quoted: bool,
    ends_clause: bool,
}

impl<'t> Scan<'t> {
    pub(super) fn statements(&mut self) {
        self.text.lines().for_each(|line| self.sentences(line, 0));
    }

    fn sentences(&mut self, line: &'t str, depth: usize) {
        let words = split(line);
        for (at, word) in words.iter().enumerate() {
            let (before, after) = (&words[at.saturating_sub(REACH)..at], &words[at + 1..]);
            let after = if word.ends_clause { &[] } else { &after[..after.len().min(REACH)] };
            if word.is_quoted && word.text.contains(' ') {
                let is_code = self.text[..self.range_of(word.text).start].ends_with('`');
                if !is_code
                    && before.last().is_some_and(|it| among(it.text, "type enter answer"))
                    && could_be_chosen(word)
                {
                    self.add(word.text, "input", Reason::Credential);
                } else if depth < MAX_DEPTH {
                    self.sentences(word.text, depth + 1);
                }
            } else if is_variable_name(word.text) && word.text.len() > 3 && !among(word.text, "password identified") {
                self.setting(word.text, after);
            } else if is_verb(word.text, before, after) {
                continue;
            } else if is_typed_number(word.text, before) {
                self.add(word.text, "input", Reason::Credential);
            } else if among(word.text, "identified") && after.first().is_some_and(|next| among(next.text, "by with"))
                || is_password_word(word.text)
                || takes_password(word.text)
            {
                self.statement(word.text, true, before, after);
            } else if is_other_cue(word.text) {
                self.statement(word.text, false, before, after);
            } else if !word.is_quoted && !is_named_thing(before) {
                self.unexplained(word.text);
            }
        }
    }

    /// A sentence may offer a password without calling it one: "use harbor42 on staging".
    fn unexplained(&mut self, word: &'t str) {
        let is_uncommon = |piece: &&str| !is_digits(piece) && !is_plain(piece);
        let is_joined = |it: &[&str]| is_digits(it[1]) && it[0].len() > 3 && it[2].len() > 3 && !word.contains('-');
        let has_number = pieces(word).any(|piece| is_digits(piece) && piece.len() > 1 && !among(piece, SIZES))
            || pieces(word).collect::<Vec<_>>().windows(3).any(is_joined);
        if is_numbered_name(word) {
            return self.add(word, "", Reason::Unfamiliar);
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
            self.add(word, "", Reason::Unfamiliar);
        }
    }

    /// "Set NAME to VALUE".
    fn setting(&mut self, name: &str, after: &[Word<'t>]) {
        let role = Role::of(name);
        let verb = after.iter().take(3).position(|word| among(word.text, COPULAS) && word.text != ":");
        let value = verb.and_then(|at| after[at + 1..].iter().find(|word| !among(word.text, COPULAS)));
        if let Some(value) =
            value.filter(|value| could_be_chosen(value) && (role == Role::Credential || name.contains('_')))
        {
            self.judge(value.text, name, role);
        }
    }

    fn statement(&mut self, cue: &str, is_password: bool, before: &[Word<'t>], after: &[Word<'t>]) {
        let name = if is_password { "password" } else { "credential" };
        // A parser's "unexpected token" and a table's "missing key" are no credentials.
        let is_syntax =
            |word: &Word<'_>| among(word.text, "unexpected invalid missing unknown duplicate exit status error");
        let is_table_key = among(cue, "key") && before.last().is_some_and(|it| among(it.text, TABLE_KEYS));
        // "The token algorithm is RS256."
        let is_attribute = after.first().is_some_and(|it| !it.is_quoted && among(it.text, ATTRIBUTES))
            && after.get(1).is_some_and(|it| is_function_word(it.text));
        let is_attribute = is_attribute || !is_password && qualifies_subject(cue, after);
        let is_name = !is_password && after.iter().take(2).any(|it| among(it.text, "named renamed called"));
        if is_table_key || is_attribute || is_name || !is_password && before.last().is_some_and(is_syntax) {
            return;
        }
        let is_noun = is_password || among(cue, "token secret key credentials creds otp sudo");
        let is_other_script = !cue.starts_with(|c: char| c < '\u{250}');
        let is_login = is_password
            || !among(cue, "key token code log logs sign signs sudo")
            || after.first().is_some_and(|it| among(it.text, "in into on"));
        if among(cue, "log logs") && !is_login && !after.iter().any(|it| among(it.text, "in into on")) {
            return;
        }
        let is_named =
            !among(cue, "key sudo") || before.last().is_some_and(|it| among(it.text, "api access license licence"));
        let mut previous = cue;
        for (at, word) in after.iter().enumerate().filter(|(_, word)| !among(word.text, "now just still always simply"))
        {
            let follows_copula = among(previous, COPULAS) && (previous != "to" || at <= 2) && !is_participle(word);
            // Many nouns follow "token" that are in no vocabulary, and most are short.
            let is_long = word.text.len() >= 9 || word.is_quoted;
            let is_value = match (is_password, is_noun) {
                (true, _) => at == 0 || follows_copula || word.is_quoted && !word.text.contains(' ') || is_other_script,
                (_, true) => at == 0 && is_named && is_long || follows_copula && at <= 5 && previous != ":",
                _ => {
                    is_login
                        && at <= 4
                        && among(previous, "and with")
                        && !among(cue, "pass auth")
                        && is_long
                        && !word.is_quoted
                        && is_lower_case(word.text)
                }
            };
            let is_value = is_value && (is_named || cue == "sudo" || !is_identifier(word.text));
            // "The public key with fingerprint VALUE".
            let may_be_id = !is_password && !follows_copula && word.text.contains(|c: char| c.is_ascii_digit());
            if may_be_id && is_labelled(&self.text[..self.range_of(word.text).start]) {
                break;
            }
            let may_be_phrase = is_password && is_value || is_login && at == 1 && previous == "with";
            // "admin / VALUE" and "admin:VALUE".
            let pair = word
                .text
                .split_once(['/', ':'])
                .filter(|(_, second)| !second.contains(['/', '.', ':']) && !is_pinned(word.text));
            let second = pair.map(|(_, text)| text).or((previous == "/").then_some(word.text));
            if let Some(text) = second.filter(|text| is_login && could_be_chosen(&Word { text, ..*word })) {
                self.add(text, name, Reason::Credential);
            } else if is_value && could_be_chosen(word) || may_be_phrase && starts_passphrase(&after[at..]) {
                let phrase =
                    after[at..].split_inclusive(|it| it.ends_clause || it.is_quoted).next().unwrap_or_default();
                let is_part = |it: &&Word<'_>| may_be_phrase && is_lower_case(it.text) && !is_function_word(it.text);
                let last =
                    phrase.iter().take_while(is_part).last().filter(|_| starts_passphrase(phrase)).unwrap_or(word);
                let range = self.range_of(word.text).start..self.range_of(last.text).end;
                self.add(&self.text[range], name, Reason::Credential);
            } else if looks_chosen(word.text)
                || is_password && is_value && has_every_class(word.text)
                || is_password && previous == "to" && matches!(Shape::of(word.text), Shape::Number(6..))
                || at <= 3
                    && is_digits(word.text)
                    && word.text.len() >= 4
                    && (among(cue, "pin code otp") || is_login && previous == "with")
            {
                self.add(word.text, name, Reason::Credential);
            }
            if word.ends_clause && !word.is_quoted {
                break;
            }
            previous = word.text;
        }
        // "Use VALUE as the password", and languages that put the value first.
        for (at, word) in before.iter().enumerate() {
            let next = before.get(at + 1).map_or("", |next| next.text);
            // In "sign in to NAME as admin with the password", the cue is not what follows "as".
            let is_predicate = before.iter().skip(at + 2).all(|it| !among(it.text, "with and using for in from"));
            let is_equated = among(next, "as is als comme como come ist est es") && before.len() - at <= 5;
            let is_value = is_noun && cue != "sudo" && is_equated && is_predicate
                || next == "to" && at + 2 == before.len() && is_login && !word.is_quoted && is_lower_case(word.text);
            if (is_value || is_password && is_other_script) && could_be_chosen(word)
                || is_password && looks_chosen(word.text)
            {
                self.add(word.text, name, Reason::Credential);
            }
        }
    }
}

pub(super) fn is_password_word(word: &str) -> bool {
    static CUES: LazyLock<Vec<&str>> = LazyLock::new(|| PASSWORDS.split(' ').collect());
    let has_cue = || {
        let lower = word.to_lowercase();
        CUES.iter().any(|cue| {
            if cue.is_ascii() {
                lower.trim_end_matches('s').ends_with(cue)
            } else {
                !word.is_ascii() && lower.contains(cue)
            }
        })
    };
    let is_word = !word.contains(|c: char| c.is_ascii_punctuation() && c != '-') && !word.starts_with('-');
    is_word && (among(word, SHORT_PASSWORDS) || word.len() >= 5 && has_cue())
}

/// Whether words in camel case end in a number, as `storeKite88` does. People choose passwords so, and few names.
fn is_numbered_name(word: &str) -> bool {
    let parts: Vec<&str> = pieces(word).collect();
    let [words @ .., number] = &parts[..] else { return false };
    word.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
        && word.contains(char::is_uppercase)
        && words.len() >= 2
        && words.iter().all(|it| it.len() > 2 && it.bytes().skip(1).all(|b| b.is_ascii_lowercase()))
        && is_digits(number)
        && !among(number, SIZES)
}

/// Whether a cue only qualifies the subject of its sentence, as in "the token audience is …".
fn qualifies_subject(cue: &str, after: &[Word<'_>]) -> bool {
    let [noun, verb, ..] = after else { return false };
    let is_noun = !noun.is_quoted && !is_function_word(noun.text) && !noun.ends_clause;
    let is_other_thing = !is_other_cue(noun.text) && !is_password_word(noun.text) && !among(noun.text, "string today");
    let is_known = is_listed(&noun.text.to_lowercase()) || is_labelled(noun.text) || among(noun.text, "id");
    among(cue, "token key secret") && is_noun && is_other_thing && is_known && among(verb.text, "is are")
}

/// Whether a word is made of common ones as the name of a field is, such as `userId` or `feature:flags:v2`.
fn is_identifier(word: &str) -> bool {
    Shape::of(word) == Shape::Common
        && pieces(word).count() > 1
        && pieces(word).any(|piece| is_listed(&piece.to_lowercase()))
        && pieces(word).all(|piece| !is_digits(piece) || piece.len() == 1)
}

/// Whether a cue is a verb, as in "pin the version", "pass --force" and "the tests must pass".
fn is_verb(cue: &str, before: &[Word<'_>], after: &[Word<'_>]) -> bool {
    let previous = before.last().filter(|word| !word.ends_clause).map_or("", |word| word.text);
    let next = after.first().map_or("", |word| word.text);
    let may_be_verb = previous.is_empty() || among(previous, "must should to will not and so then always tests");
    match cue {
        "pin" | "Pin" => may_be_verb && !is_digits(next) && !among(next, COPULAS),
        "pass" | "Pass" => {
            next.starts_with('-') || next.contains('=') || among(previous, "must should will tests only")
        }
        _ => false,
    }
}

/// Whether the words before one show it to be the name of a package, a target or the like.
fn is_named_thing(before: &[Word<'_>]) -> bool {
    before.iter().any(|it| among(it.text, "install add"))
        || before.last().is_some_and(|it| among(it.text, SETTINGS) && !is_function_word(it.text))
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

fn is_other_cue(word: &str) -> bool {
    let is_inside = |cue: &str| !cue.is_ascii() && word.to_lowercase().contains(cue);
    among(word, OTHER_CUES) || !word.is_ascii() && OTHER_CUES.split(' ').any(is_inside)
}

/// Whether a sentence is about a credential.
pub(in crate::sanitize) fn mentions_credential(text: &str) -> bool {
    const WORDS: &str = "token secret credential credentials login auth authenticate authentication unauthorized \
        unauthenticated license licence unlock locked decrypt encrypted authorization 401 407";
    // In lower case, "pin" is mostly about a version.
    segments(text).any(|word| among(word, WORDS) || is_password_word(word) && !["pin", "Pin"].contains(&word))
}

fn is_lower_case(word: &str) -> bool {
    word.bytes().all(|b| b.is_ascii_lowercase())
}

/// Whether a word after "is" continues the sentence, as in "the token is minted by the server".
fn is_participle(word: &Word<'_>) -> bool {
    !word.is_quoted && is_lower_case(word.text) && ["ed", "ly", "able"].iter().any(|it| word.text.ends_with(it))
}

/// Whether a word in the place of a value can be one, rather than the sentence's next word.
fn could_be_chosen(word: &Word<'_>) -> bool {
    let text = word.text;
    let is_reference = is_variable_name(text) && text.contains('_') || text.starts_with('-') || text.contains(['(', '='])
        // A pattern, such as `user:{id}`.
        || text.contains('{') && text.contains('}') && Shape::of(text) != Shape::Opaque;
    match Shape::of(text) {
        Shape::Opaque => !is_reference,
        Shape::Number(_) => text.len() >= 4,
        Shape::Uncommon => {
            let is_latin = text.starts_with(|c: char| c < '\u{250}');
            !is_reference && !text.contains("[REDACTED") && (word.is_quoted || is_latin) && !is_password_word(text)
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

/// Whether a word anywhere near a cue looks like a password: uncommon words with a number, or several of them joined.
fn looks_chosen(word: &str) -> bool {
    let is_joined = word.matches('-').count() >= 2;
    let has_number = word.contains(|c: char| c.is_ascii_digit());
    !word.contains([' ', '/', '.', '=', ':', '(', '_', '['])
        && word.starts_with(|c: char| c.is_ascii_alphanumeric())
        && match Shape::of(word) {
            Shape::Opaque => true,
            Shape::Uncommon => has_number || is_joined,
            _ => false,
        }
}

/// Whether the words start with three or more that form no sentence.
fn starts_passphrase(words: &[Word<'_>]) -> bool {
    let clause = words.split_inclusive(|word| word.ends_clause).next().unwrap_or_default();
    let run =
        clause.iter().take_while(|word| !word.is_quoted && is_lower_case(word.text) && !is_function_word(word.text));
    run.clone().count() >= 3 && run.filter(|word| could_be_chosen(word)).count() >= 2
}

/// The words of a line. Scripts without spaces are split from the Latin words in them.
fn split(line: &str) -> Vec<Word<'_>> {
    let is_wide = |c: char| c >= '\u{e00}' && c != '…';
    let (mut words, mut rest) = (Vec::new(), line);
    loop {
        rest = rest.trim_start_matches(|c: char| c.is_whitespace() || "(,，、（）".contains(c));
        let Some(first) = rest.chars().next() else { return words };
        let (word, after, is_quoted) = match quotation(rest) {
            Some((word, after)) => (word, after, true),
            None => {
                let ends = |c: char| c.is_whitespace() || is_wide(c) != is_wide(first) || "`「“，。\"".contains(c);
                let start = first.len_utf8();
                let end = head(&rest[start..], MAX_VALUE_BYTES).find(ends);
                let end = start + end.unwrap_or(head(&rest[start..], MAX_VALUE_BYTES).len());
                let (word, after) = rest.split_at(rest[..end].find("('").map_or(end, |at| at + 1));
                (word, after, false)
            }
        };
        let text = if is_quoted || word == ":" { word } else { trim_punctuation(word) };
        words.push(Word { text, is_quoted, ends_clause: !is_quoted && word.ends_with(['.', ';', '?', '。']) });
        if !is_quoted && word.len() > 1 && word.ends_with(':') {
            words.push(Word { text: &word[word.len() - 1..], is_quoted, ends_clause: false });
        }
        rest = after;
    }
}
