//! The words that name credentials, in variables, options, fields, commands and sentences.
//!
//! No list of names is complete, so a name that is in none of these lists does not make its value harmless.

use std::{borrow::Cow, sync::LazyLock};

use super::words::{WordList, among, lower, pieces, segments};

/// Parts of names of credentials.
const CREDENTIAL_STEMS: [&str; 10] =
    ["pass", "pwd", "secret", "token", "cred", "apikey", "accesskey", "privkey", "licensekey", "mnemonic"];
const CREDENTIALS: WordList = WordList::new(
    "pw pword psw pswd psk pin pat otp totp mfa auth authorization bearer cookie jwt salt pepper \
    hmac sas phrase unlock kennwort contrasena senha clave mdp",
);
/// Words that contain one of the stems by chance.
const LOOK_ALIKES: &str = "bypass compass passed passes passing passive passthrough passenger passport tokens \
    tokenize tokenizer credit credits";
/// Names that mean a credential about half of the time.
const AMBIGUOUS: WordList =
    WordList::new("key code seed sig signature license licence session sid login serial word answer");
/// Words after which `key` is no secret, but the key of a table or cache, or a public one.
pub(super) const TABLE_KEYS: &str =
    "cache sort primary foreign partition group order lookup routing object row config public";
/// Words before `key` that make it a secret.
pub(super) const SECRET_KEYS: &str = "api access private master signing encryption decryption ssh shared wifi";
/// A name that ends in one of these is about a credential, but does not hold it.
pub(super) const ATTRIBUTES: WordList = WordList::new(
    "file path dir directory folder mode type method provider backend helper store name url uri \
    endpoint host port ttl timeout expiry lifetime length size limit count bits format algorithm algorithms scheme scope header \
    env enabled disabled required policy strategy plugin source stdin mechanism hasher rounds region version issuer \
    audience encryption alias alg",
);
/// First words of options that take no value.
const SWITCHES: &str = "no skip ask with without use enable disable allow ignore require show";
/// Last words of settings whose values are a project's own names for things, and of switches that precede such names.
pub(super) const SETTINGS: WordList = WordList::new(
    "all app arch bin branch browser cache cask cc channel chart class cluster color command \
    compiler component conf config configuration container context crate cwd cxx database db define deps dev dialect \
    display driver edition editor encoding engine entry environment example exclude extra extras feature features \
    filter flags flavor force framework from generator global goal grep group home ignore image import include index \
    input install kind label lang language level lib loader locale log manifest marker model module modules \
    namespace network only options opts os out output package packages pager parser pattern pkg platform pool prefix \
    preset profile project property queue quiet recommends recursive registry release remote repo reporter require \
    rm root rule run runner runtime save schema scheme sdk select selector service settings shell skip stack stage \
    suite table tag tags target task template term test tests theme timezone to tool toolchain topic tz update \
    upgrade upstream variant verbose when workdir workspace yes zone",
);
/// Endings of names that are written as one word, such as `PYTHONPATH`.
const SETTING_ENDINGS: [&str; 8] = ["path", "flags", "home", "dir", "file", "opts", "arch", "root"];
/// Words for what a person chooses and types, in lower case. They also match at the end of a compound.
const PASSWORDS: &str = "password passwd passphrase passcode passwort kennwort contraseña contrasena senha wachtwoord \
    lösenord adgangskode passord salasana hasło hasła hasłem heslo jelszó şifre parola парол κωδικ 密码 密碼 口令 \
    パスワード 暗証番号 비밀번호 암호 รหัสผ่าน पासवर्ड סיסמ المرور khẩu sandi";
const SHORT_PASSWORDS: WordList = WordList::new("pw pwd pin passe clave phrase mnemonic");
/// Words that may announce a credential in a sentence but often mean something else, and words for logging in.
const OTHER_CUES: WordList = WordList::new(
    "pass key token secret credential credentials creds code otp login log sign auth authenticate \
    sudo bearer license licence combination unlock unlocks unlocked locked logs signs opens decrypt decrypts encrypted schlüssel clé jeton chave chiave ключ токен 密钥 令牌 トークン キー 토큰",
);

/// What the name of a variable, an option or a field says about its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Credential,
    Ambiguous,
    Setting,
    Unknown,
}

impl Role {
    pub fn of(name: &str) -> Self {
        let words: Vec<Cow<'_, str>> =
            pieces(name).filter(|piece| piece.starts_with(char::is_alphabetic)).map(lower).collect();
        let (Some(first), Some(last)) = (words.first(), words.last()) else { return Self::Unknown };
        let is_key = |pair: &[Cow<'_, str>]| pair[1] == "key" && !among(&pair[0], TABLE_KEYS);
        // In an identifier such as `onKeyDown`, only the last word says what the value is.
        let is_camel_case = name.starts_with(char::is_lowercase) && !name.contains(['_', '-', '.']);
        let pairs = if is_camel_case { &words[words.len().saturating_sub(2)..] } else { &words[..] };
        if ATTRIBUTES.contains(last) || name.starts_with('-') && among(first, SWITCHES) {
            Self::Setting
        } else if last == "id" {
            // It may name a credential, or be one.
            Self::Unknown
        } else if words.iter().any(|word| is_credential_word(word)) || pairs.windows(2).any(is_key) {
            Self::Credential
        } else if AMBIGUOUS.contains(last) || last.ends_with("key") {
            Self::Ambiguous
        } else if SETTINGS.contains(last) || SETTING_ENDINGS.iter().any(|ending| last.ends_with(ending)) {
            Self::Setting
        } else {
            Self::Unknown
        }
    }
}

/// Whether any word of a name may mean a credential.
pub(super) fn hints_at_credential(name: &str) -> bool {
    pieces(name).any(|word| AMBIGUOUS.contains(word) || is_credential_word(&lower(word)))
}

/// Whether a word in lower case names a credential.
pub(super) fn is_credential_word(word: &str) -> bool {
    CREDENTIALS.contains(word)
        || word.ends_with("pw")
        || CREDENTIAL_STEMS.iter().any(|stem| word.contains(stem)) && !among(word, LOOK_ALIKES)
}

/// Whether a word of a sentence means "password" in one of the listed languages.
pub(super) fn is_password_word(word: &str) -> bool {
    static CUES: LazyLock<(Vec<&str>, Vec<&str>)> =
        LazyLock::new(|| PASSWORDS.split(' ').partition(|it| it.is_ascii()));
    let has_cue = || {
        let (ascii, others) = &*CUES;
        let lower = lower(word);
        let stem = lower.trim_end_matches('s').as_bytes();
        // The last letter rules out most cues without a call.
        ascii.iter().any(|cue| stem.last() == cue.as_bytes().last() && stem.ends_with(cue.as_bytes()))
            || !word.is_ascii() && others.iter().any(|cue| lower.contains(cue))
    };
    let is_word = || !word.bytes().any(|b| b.is_ascii_punctuation() && b != b'-') && !word.starts_with('-');
    (SHORT_PASSWORDS.contains(word) || word.len() >= 5 && has_cue()) && is_word()
}

/// Whether a word of a sentence is one of the weaker cues for a credential.
pub(super) fn is_other_cue(word: &str) -> bool {
    let is_inside = |cue: &str| !cue.is_ascii() && word.to_lowercase().contains(cue);
    OTHER_CUES.contains(word) || !word.is_ascii() && OTHER_CUES.iter().any(is_inside)
}

/// Whether a sentence is about a credential.
pub(super) fn mentions_credential(text: &str) -> bool {
    const WORDS: WordList = WordList::new(
        "token secret credential credentials login auth authenticate authentication unauthorized \
        unauthenticated license licence unlock locked decrypt encrypted authorization 401 407",
    );
    // In lower case, "pin" is mostly about a version.
    segments(text).any(|word| WORDS.contains(word) || is_password_word(word) && !["pin", "Pin"].contains(&word))
}

/// Whether a text speaks of a credential or of logging in. The word "phrase" alone does not.
pub(super) fn mentions_login(text: &str) -> bool {
    let words: Vec<&str> = segments(text).collect();
    let is_two_word_cue = |pair: &[&str]| {
        among(pair[0], "log logs sign signs") && among(pair[1], "in into on")
            || among(pair[1], "phrase key") && makes_secret(pair[0])
    };
    words.iter().any(|word| !among(word, "phrase") && mentions_credential(word))
        || words.windows(2).any(is_two_word_cue)
}

/// Whether a word before "phrase" or "key" makes that a credential.
pub(super) fn makes_secret(word: &str) -> bool {
    hints_at_credential(word)
        || among(word, "access admin api backup master recovery security vault verification wallet")
}

/// Whether only the word "key" or "phrase" makes a field look like a credential, as in `subject_key`.
///
/// Variables, options and headers are no fields: `MAPS_KEY` and `X-Service-Key` hold credentials.
pub(super) fn is_plain_key_field(name: &str) -> bool {
    let is_cue = |word: &str| among(word, "key phrase");
    let is_secret = |word: &str| makes_secret(word) && !among(word, "answer word code") || among(word, SECRET_KEYS);
    name.starts_with(char::is_lowercase)
        && !name.contains('-')
        && pieces(name).any(is_cue)
        && !pieces(name).filter(|word| !is_cue(word)).any(is_secret)
}

/// Whether a program, a subcommand or an option is named after logging in or after a credential.
pub(super) fn is_about_login(word: &str) -> bool {
    let is_cue = |piece: &str| {
        among(piece, "login signin authenticate unseal decrypt activate secure cryptsetup")
            || is_credential_word(&piece.to_lowercase())
    };
    word.len() <= 40 && !word.contains(['.', '/', '(', '=', ' ', ':']) && pieces(word).any(is_cue)
}
