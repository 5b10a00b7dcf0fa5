//! Normalised error lines.
//!
//! The hashes of these normal forms are stored in lessons. A change here makes stored lessons unreachable by error.

use std::borrow::Cow;
use std::cell::OnceCell;

use crate::error_line::{Confidence, error_lines, plain};
use crate::error_tag;
use crate::json_error::JsonError;
use crate::lesson_text::HIDDEN_ERROR;
use crate::platform::restate;
use crate::refusal::is_refused_call;
use crate::status::{has_failure_status, starts_with_error};
use crate::step::without_exit_code;
use crate::text::{MAX_LINE_CHARS, among, basename, has_extension, head, mentions};
use crate::wrapper::{below_call, hides_message, tool_key};

/// Words of a message that identify it. What follows is usually a list of values.
const MAX_WORDS: usize = 20;
/// Fixed words that a message needs to be recognisable without its unquoted names.
const MIN_TEMPLATE_WORDS: usize = 4;
/// Fixed words that a message needs to be recognisable without its quoted names. In a short one they are the point.
const MIN_QUOTED_TEMPLATE_WORDS: usize = 11;
/// The most errors that are taken from one output.
const MAX_SIGNATURES: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    /// Part of the message's wording.
    Fixed,
    /// An identifier that was filled into the message.
    Name,
    /// An identifier in quotes.
    Quoted,
    /// The name of a file that is missing.
    File,
    /// A path, number, address or id, which differs between occurrences of one error.
    Volatile,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Token {
    text: String,
    role: Role,
    span: std::ops::Range<usize>,
}

/// An error line without its paths, line numbers, addresses and ids. Two occurrences of one error are equal.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ErrorSignature {
    line: String,
    message: String,
    tokens: Vec<Token>,
    /// The tags of the output's other form, as it was printed or as it is restated. They are only looked up.
    earlier_tags: Vec<String>,
    /// For a failure without a message, the tool that failed. Nothing else tells such failures apart.
    hidden_by: Option<String>,
}

/// Raw tool output. Its errors are parsed on first use, and only once.
pub(crate) struct Output<'a> {
    pub text: &'a str,
    /// The confidence of the best line, and the errors.
    parsed: OnceCell<(Confidence, Vec<ErrorSignature>)>,
    scanned: OnceCell<Scanned>,
    json_error: OnceCell<Option<JsonError>>,
    is_refusal: OnceCell<bool>,
}

impl<'a> Output<'a> {
    pub fn new(text: &'a str) -> Self {
        Self {
            text,
            parsed: OnceCell::new(),
            scanned: OnceCell::new(),
            json_error: OnceCell::new(),
            is_refusal: OnceCell::new(),
        }
    }

    /// The start of the output, where clients put the status.
    pub fn start(&self) -> &'a str {
        head(self.text.trim_start(), 300)
    }

    /// Whether a person did not allow the call.
    pub fn is_refusal(&self) -> bool {
        *self.is_refusal.get_or_init(|| is_refused_call(self.text))
    }

    /// The first few distinct errors that lines clearly state.
    pub fn stated(&self) -> &[ErrorSignature] {
        // Most results have no clear error, and then no signature is computed.
        if confidence_of(&self.scanned().lines) < Confidence::Marked && self.json_error().is_none() {
            return &[];
        }
        let (confidence, errors) = self.parse();
        if *confidence >= Confidence::Marked { errors } else { &[] }
    }

    /// [`Self::stated`], or else the lines that are most likely to be errors.
    pub fn likely(&self) -> &[ErrorSignature] {
        &self.parse().1
    }

    pub fn lookup_tags(&self) -> Vec<String> {
        self.likely().iter().flat_map(ErrorSignature::tags).collect()
    }

    /// The error of an output that is one JSON object.
    pub fn json_error(&self) -> Option<&JsonError> {
        self.json_error.get_or_init(|| JsonError::parse(without_exit_code(self.text))).as_ref()
    }

    fn scanned(&self) -> &Scanned {
        self.scanned.get_or_init(|| Scanned::of(plain(self.text)))
    }

    fn parse(&self) -> &(Confidence, Vec<ErrorSignature>) {
        self.parsed.get_or_init(|| {
            let Scanned { lines, as_printed } = self.scanned();
            let confidence = confidence_of(lines);
            let mut errors = best(lines);
            if let Some(printed) = as_printed {
                errors = with_tags_of(errors, &best(&error_lines(printed)));
            }
            let Some(json) = self.json_error() else { return (confidence, errors) };
            let json_errors = best(&error_lines(&plain(&json.text)));
            // Earlier releases took these outputs for failures too, and stored the tag of the whole line.
            let was_tagged = has_failure_status(self.start()) || starts_with_error(self.start()) && !errors.is_empty();
            if was_tagged || json_errors.is_empty() {
                return (confidence, with_tags_of(errors, &json_errors));
            }
            let confidence = if json.is_stated() { Confidence::Diagnostic } else { Confidence::Possible };
            (confidence, with_tags_of(json_errors, &errors))
        })
    }
}

/// The [`error_lines`] of an output, after the messages of platforms and frameworks are rewritten.
struct Scanned {
    lines: Vec<(Confidence, String)>,
    /// The plain output, if that has changed it.
    as_printed: Option<String>,
}

impl Scanned {
    fn of(plain: String) -> Self {
        match below_call(&plain).map_or_else(|| restate(&plain), Cow::Owned) {
            Cow::Owned(restated) => Self { lines: error_lines(&restated), as_printed: Some(plain) },
            Cow::Borrowed(_) => Self { lines: error_lines(&plain), as_printed: None },
        }
    }
}

/// Has the main error also looked up by the tags of `others`.
fn with_tags_of(mut errors: Vec<ErrorSignature>, others: &[ErrorSignature]) -> Vec<ErrorSignature> {
    if let Some(main) = errors.first_mut()
        && !others.is_empty()
    {
        let own = main.tags();
        main.earlier_tags.extend(others.iter().flat_map(ErrorSignature::tags).filter(|tag| !own.contains(tag)));
    }
    errors
}

/// The confidence of the best error line, capped at that of a diagnostic.
fn confidence_of(lines: &[(Confidence, String)]) -> Confidence {
    lines.first().map_or(Confidence::Guess, |(best, _)| (*best).min(Confidence::Diagnostic))
}

/// The distinct errors that reach [that confidence](confidence_of).
fn best(lines: &[(Confidence, String)]) -> Vec<ErrorSignature> {
    let floor = confidence_of(lines);
    let mut found = Vec::new();
    for (_, line) in lines.iter().filter(|(confidence, _)| *confidence >= floor) {
        let signature = ErrorSignature::from_line(line.clone());
        if !signature.key().is_empty() && !found.contains(&signature) {
            found.push(signature);
        }
        if found.len() == MAX_SIGNATURES {
            break;
        }
    }
    found
}

impl PartialEq for ErrorSignature {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Eq for ErrorSignature {}

/// The `error:` tags under which lessons about this output may be stored, best first.
///
/// Unlike [`ErrorSignature::of`], this also covers errors in unusual wording.
pub fn lookup_tags(output: &str) -> Vec<String> {
    Output::new(output).lookup_tags()
}

impl ErrorSignature {
    /// The main error of raw tool output. `None` if no line clearly states an error.
    pub fn of(output: &str) -> Option<Self> {
        Self::all(output).into_iter().next()
    }

    /// The first few distinct errors of raw tool output, the main one first.
    pub fn all(output: &str) -> Vec<Self> {
        Output::new(output).stated().to_vec()
    }

    /// Every line of raw tool output that may state an error, best first.
    pub(crate) fn candidates(output: &str) -> impl Iterator<Item = Self> {
        let lines =
            error_lines(&plain(output)).into_iter().filter(|(confidence, _)| *confidence >= Confidence::Possible);
        lines.map(|(_, line)| Self::from_line(line))
    }

    /// The signature of a message that has one line, of any length.
    pub(crate) fn from_message(message: &str) -> Self {
        Self::from_line(head(message, MAX_LINE_CHARS).to_owned())
    }

    pub(crate) fn from_line(line: String) -> Self {
        let message = message(&line);
        Self { tokens: tokens(&message), message, line, earlier_tags: Vec::new(), hidden_by: None }
    }

    /// The error of a call of `tool` that failed without a message, as every exception does in the OpenAI Agents SDK.
    pub(crate) fn hidden(tool: &str) -> Self {
        Self { tokens: Vec::new(), hidden_by: Some(tool_key(tool)), ..Self::from_line(HIDDEN_ERROR.to_owned()) }
    }

    /// Whether a tool call failed without a message, so that only the tool is known.
    pub fn is_hidden(&self) -> bool {
        self.hidden_by.is_some()
    }

    /// The line as the tool printed it. A PowerShell record is joined into one line, and a Windows path has no spaces.
    pub fn line(&self) -> &str {
        &self.line
    }

    /// The lesson tag of exactly this error.
    pub fn tag(&self) -> String {
        error_tag::exact(&self.key())
    }

    /// [`Self::tag`], then the tags that the same message with other names in it shares.
    pub fn tags(&self) -> Vec<String> {
        // The message does not show which of its words the command was given, so each is tried.
        let without_input = self.tokens.iter().take(MAX_WORDS).filter_map(|token| self.tag_without(&token.text));
        let tags = std::iter::once(self.tag()).chain(self.template_tag()).chain(without_input);
        tags.chain(self.earlier_tags.iter().cloned()).collect()
    }

    /// Whether a line of `text` contains this error.
    pub fn occurs_in(&self, text: &str) -> bool {
        let key = format!(" {} ", self.key());
        let fixed = self.tokens.iter().filter(|token| token.role == Role::Fixed).take(MAX_WORDS / 2);
        let anchor = fixed.map(|token| token.text.to_lowercase()).max_by_key(String::len).unwrap_or_default();
        let contains = |line: &str| format!(" {} ", words(&tokens(&message(line)), usize::MAX)).contains(&key);
        text.lines().any(|line| line.to_lowercase().contains(&anchor) && contains(line))
    }

    fn key(&self) -> String {
        match &self.hidden_by {
            Some(tool) => format!("{HIDDEN_ERROR} {tool}"),
            None => words(&self.tokens, MAX_WORDS),
        }
    }

    /// Whether the error can be recognised again: by its tool, or by a line that says more than that something failed.
    pub(crate) fn is_specific(&self) -> bool {
        const VAGUE: &str = "error errors failed failure fail fatal exception an occurred command the with exit code \
            status exited unknown something went wrong aborted done killed no such file or directory \
            path does not exist found to could cannot unable open";
        if self.is_hidden() {
            return true;
        }
        let key = self.key();
        if key.starts_with("usage ") && self.line.contains("[options]") || key.starts_with("resourcewarning ") {
            return false;
        }
        if hides_message(&self.line) {
            return false;
        }
        let telling: Vec<&str> = key.split(' ').filter(|word| !among(word, VAGUE)).collect();
        telling.len() >= 2
            || self.names().any(|name| telling.contains(&name.to_lowercase().as_str()))
            || !telling.is_empty() && key.ends_with(" found")
            || telling.iter().any(|word| word.len() >= 12 && !word.ends_with("error"))
    }

    /// The identifiers and file names in the message.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        let names = self.tokens.iter().filter(|token| matches!(token.role, Role::Name | Role::Quoted | Role::File));
        names.map(|token| token.text.as_str())
    }

    /// Whether the signature leaves out a path or quoted value, and keeps no name instead.
    pub(crate) fn hides_subject(&self) -> bool {
        let is_subject = |token: &Token| {
            self.message[token.span.clone()].contains(['/', '\\'])
                || self.message[..token.span.start].ends_with(['\'', '"'])
        };
        self.names().next().is_none()
            && self.tokens.iter().any(|token| token.role == Role::Volatile && is_subject(token))
    }

    /// The names that the template leaves out.
    pub(crate) fn parameters(&self) -> impl Iterator<Item = &str> {
        self.tokens.iter().filter(|token| self.is_parameter(token)).map(|token| token.text.as_str())
    }

    fn is_parameter(&self, token: &Token) -> bool {
        let has_fixed = |words: usize| self.tokens.iter().filter(|it| it.role == Role::Fixed).nth(words - 1).is_some();
        match token.role {
            Role::Name => has_fixed(MIN_TEMPLATE_WORDS),
            Role::Quoted => has_fixed(MIN_QUOTED_TEMPLATE_WORDS),
            Role::Fixed | Role::File | Role::Volatile => false,
        }
    }

    /// The tag of the message without its parameters.
    pub(crate) fn template_tag(&self) -> Option<String> {
        self.parameters().next()?;
        let fixed = self.tokens.iter().filter(|token| !self.is_parameter(token));
        Some(error_tag::template(&words(fixed, MAX_WORDS)))
    }

    /// The tag of the message without the words that contain `input`. `None` if it has none, or too few others.
    pub(crate) fn tag_without(&self, input: &str) -> Option<String> {
        self.tokens.iter().take(MAX_WORDS).find(|token| token.text == input && token.role != Role::Volatile)?;
        let rest = || self.tokens.iter().filter(|token| !mentions(&token.text, input));
        let is_recognisable = rest().filter(|token| token.role == Role::Fixed).nth(MIN_TEMPLATE_WORDS).is_some();
        is_recognisable.then(|| error_tag::without_input(&words(rest(), MAX_WORDS)))
    }

    /// The tag and text of the message without any name. `None` if it has none, or too few other words.
    pub(crate) fn without_names(&self) -> Option<(String, String)> {
        self.names().next()?;
        let fixed: Vec<Token> = self.tokens.iter().filter(|token| token.role == Role::Fixed).cloned().collect();
        let mut shown = self.message.clone();
        for token in self.tokens.iter().rev().filter(|token| token.role != Role::Fixed) {
            shown.replace_range(token.span.clone(), "…");
        }
        let tag = error_tag::template(&words(&fixed, MAX_WORDS));
        (fixed.len() >= MIN_TEMPLATE_WORDS).then(|| (tag, shown.replace('`', "'")))
    }

    /// The message for use in advice, with an ellipsis for each volatile part and each name that `hide` selects.
    pub(crate) fn display(&self, hide: impl Fn(&str) -> bool) -> String {
        let mut shown = self.message.clone();
        for token in self.tokens.iter().rev() {
            let hidden = token.role == Role::Volatile || self.is_parameter(token) && hide(&token.text);
            shown.replace_range(token.span.clone(), if hidden { "…" } else { &token.text });
        }
        shown.replace('`', "'")
    }
}

/// The stable words, in lower case. Clients differ in whether they put "Error:" in front of a message.
fn words<'a>(tokens: impl IntoIterator<Item = &'a Token>, limit: usize) -> String {
    let stable = tokens.into_iter().filter(|token| token.role != Role::Volatile).map(|token| token.text.as_str());
    stable
        .skip_while(|word| word.eq_ignore_ascii_case("error"))
        .take(limit)
        .collect::<Vec<_>>()
        .join(" ")
        .to_lowercase()
}

/// The line without its source location, the reporting shell, the exception's package and any suggestions.
fn message(line: &str) -> String {
    // A redacted home directory is still part of a path, and any other placeholder is a volatile value.
    let line = line.replace("[REDACTED:home-directory]", "user");
    let line = &regex!(r"\[REDACTED:[\w-]+\]").replace_all(&line, "0");
    let line = &regex!(r"^(! \[[a-z ]+\]) +\S+ -> \S+").replace(line, "$1");
    let line = regex!(
        r"^(Error: )?(\S*/)?(-?(ba|z|da|k)?sh|\(eval\)|make(\[[0-9]+\])?|\S+\.sh)(: -c|: eval)?: ?(line )?[0-9]+: ",
        r"|^(Error: )?(\S*/)?(-?(ba|z|da|k)?sh|python[0-9.]*|ld): ",
        r#"|^(Caused by: |Uncaught |Exception in thread "[^"]*" |thread '.*panicked at )"#,
    )
    .replace(line, "");
    let line = regex!(
        r"\S+\.[A-Za-z]\w{0,3}(:[0-9]+(:[0-9]+)?(:in \S+)?(:| -)|:\(\S+\):|:\[[0-9,]+\]|\([0-9,]+\):) ",
        r"|^[A-Za-z]+file:[0-9]+: ",
        r"| at \S+ line [0-9]+| in \S+ on line [0-9]+|[.;,]? \(?[Dd]id you mean.*| \(@INC.*| \((/|~)[^ )]*\)",
    )
    .replace_all(&line, "");
    let line = regex!(r"(^|[ `])(?:[a-z_]\w*\.)+([A-Z]\w+(: |$))").replace(&line, "$1$2");
    // Each shell has its own wording.
    regex!(r"^(?:command not found: (\S+)|(?:.* exec: )?(\S+): not found)$")
        .replace(&line, "$1$2: command not found")
        .into_owned()
}

fn tokens(message: &str) -> Vec<Token> {
    let about_missing_file =
        regex!(r"(?i)no such file|not found|(not|n't) (find|locate|exist|resolve|open|load)|missing|provides package")
            .is_match(message);
    let mut tokens: Vec<Token> = Vec::new();
    for found in regex!(
        r#"\w+://[^\s'"`)]+|[A-Za-z]:\\[^\s'"`]+"#,
        r#"|[\p{L}\p{N}_.~@$-]*/[^\s'"`’”,:;()<>]*|[\p{L}\p{N}_.\\~@#$+-]+"#
    )
    .find_iter(message)
    {
        let mut text = found.as_str().trim_end_matches('.');
        let span = found.start()..found.start() + text.len();
        if !text.contains(char::is_alphanumeric) {
            continue;
        }
        let (before, after) = (&message[..span.start], &message[span.end..]);
        let previous = tokens.last().map(|token| token.text.to_lowercase()).unwrap_or_default();
        let role = if text.contains(['/', '\\']) {
            let is_package = !text.starts_with(['/', '.', '~', '\\']) && !text.contains(':');
            text = if is_package && !has_extension(text) { text } else { basename(text) };
            let is_subject =
                about_missing_file && !found.as_str().contains("://") && previous != "from" && !after.starts_with('/');
            let is_named = is_package || has_extension(text) && !text.starts_with(".tmp");
            if is_subject && is_named && !is_volatile(text, "") { Role::File } else { Role::Volatile }
        } else if is_volatile(text, &previous) {
            Role::Volatile
        } else if before.ends_with(['\'', '"', '`', '‘', '“']) && after.starts_with(['\'', '"', '`', '’', '”'])
        {
            Role::Quoted
        } else if about_missing_file && has_extension(text) || after.starts_with(": command not found") {
            Role::File
        } else if !tokens.is_empty() && regex!(r"_|\w\.\w|[a-z][A-Z]").is_match(text) && !after.starts_with([':', ']'])
            || before.ends_with(": ") && after.is_empty()
        {
            Role::Name
        } else {
            Role::Fixed
        };
        tokens.push(Token { text: text.to_owned(), role, span });
    }
    tokens
}

/// Numbers, hashes, addresses and ids, but not error codes or names such as `sqlite3`.
fn is_volatile(word: &str, previous: &str) -> bool {
    let digits = word.bytes().filter(u8::is_ascii_digit).count();
    let is_code = regex!(r"^([45][0-9]{2}|[A-Z]{1,3}[0-9]{3,4})$").is_match(word)
        && (previous.is_empty() || previous.ends_with("error") || among(previous, "http status code returned"));
    let is_id = regex!(r"^[#$v-]?[0-9]|^[0-9a-f]{7,}$|^[A-Z0-9]{5,}$|[-_][0-9]+$").is_match(word);
    !is_code && (digits >= 3 || digits > 0 && is_id && !word.eq_ignore_ascii_case("utf-8")) || word.find('@') > Some(0)
}
