//! Splits JavaScript into tokens. It accepts any text, and keeps every word even if the code is invalid.

/// Stands for `${...}` in a template string.
pub const SUBSTITUTION: &str = "<value>";
/// The keywords after which a slash begins a regular expression.
const OPERATORS: [&str; 9] = ["return", "typeof", "case", "of", "in", "yield", "else", "void", "throw"];

/// The lexical class of a JavaScript token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JsTokenKind {
    /// A string or a template string, without its quotes and escapes.
    String,
    /// The text that a regular expression spells out, with a line for each alternative.
    Pattern,
    Comment,
    /// A keyword or an identifier.
    Name,
    Number,
    /// Any other character.
    Sign,
}

/// One token of a routine's JavaScript code.
#[derive(Debug)]
pub struct JsToken {
    pub kind: JsTokenKind,
    pub text: String,
    /// The offset of its first byte in the code.
    pub at: usize,
}

impl JsToken {
    /// Whether it is this name or this sign.
    pub fn is(&self, text: &str) -> bool {
        matches!(self.kind, JsTokenKind::Name | JsTokenKind::Sign) && self.text == text
    }
}

/// A template string within whose `${...}` the lexer is.
struct OpenTemplate {
    token: JsToken,
    open_braces: usize,
}

struct Lexer<'a> {
    code: &'a str,
    at: usize,
    tokens: Vec<JsToken>,
    templates: Vec<OpenTemplate>,
}

/// A template string follows the tokens of its substitutions.
pub fn tokens(code: &str) -> Vec<JsToken> {
    let mut lexer = Lexer { code, at: 0, tokens: Vec::new(), templates: Vec::new() };
    while let Some(first) = lexer.take() {
        lexer.read_token(first);
    }
    let Lexer { mut tokens, templates, .. } = lexer;
    tokens.extend(templates.into_iter().map(|open| open.token));
    tokens
}

impl<'a> Lexer<'a> {
    fn take(&mut self) -> Option<char> {
        let next = self.code[self.at..].chars().next()?;
        self.at += next.len_utf8();
        Some(next)
    }

    fn take_if(&mut self, wanted: char) -> bool {
        self.code[self.at..].starts_with(wanted) && self.take().is_some()
    }

    fn take_while(&mut self, is_wanted: impl Fn(char) -> bool) -> &'a str {
        let code = self.code;
        let rest = &code[self.at..];
        let length = rest.find(|c: char| !is_wanted(c)).unwrap_or(rest.len());
        self.at += length;
        &rest[..length]
    }

    /// The text before `end`, which is taken too.
    fn take_until(&mut self, end: &str) -> String {
        let code = self.code;
        let (text, rest) = code[self.at..].split_once(end).unwrap_or((&code[self.at..], ""));
        self.at = code.len() - rest.len();
        text.to_owned()
    }

    fn read_token(&mut self, first: char) {
        let at = self.at - first.len_utf8();
        let is_name_char = |c: char| c.is_alphanumeric() || matches!(c, '_' | '$');
        let (kind, text) = match first {
            _ if first.is_whitespace() => return,
            '`' => return self.read_template(JsToken { kind: JsTokenKind::String, text: String::new(), at }),
            '"' | '\'' => (JsTokenKind::String, self.read_string(first)),
            '/' => self.read_after_slash(),
            _ if is_name_char(first) => {
                let kind = if first.is_ascii_digit() { JsTokenKind::Number } else { JsTokenKind::Name };
                (kind, format!("{first}{}", self.take_while(is_name_char)))
            }
            _ => {
                if let Some(open) = self.templates.pop_if(|open| first == '}' && open.open_braces == 0) {
                    return self.read_template(open.token);
                }
                match (first, self.templates.last_mut()) {
                    ('{', Some(open)) => open.open_braces += 1,
                    ('}', Some(open)) => open.open_braces -= 1,
                    _ => {}
                }
                (JsTokenKind::Sign, first.to_string())
            }
        };
        self.tokens.push(JsToken { kind, text, at });
    }

    fn read_after_slash(&mut self) -> (JsTokenKind, String) {
        if self.take_if('/') {
            (JsTokenKind::Comment, self.take_until("\n"))
        } else if self.take_if('*') {
            (JsTokenKind::Comment, self.take_until("*/"))
        } else if self.follows_value() {
            (JsTokenKind::Sign, "/".into())
        } else {
            (JsTokenKind::Pattern, self.read_pattern())
        }
    }

    fn follows_value(&self) -> bool {
        self.tokens.iter().rfind(|token| token.kind != JsTokenKind::Comment).is_some_and(|last| match last.kind {
            JsTokenKind::Sign => last.is(")") || last.is("]"),
            JsTokenKind::Name => !OPERATORS.contains(&last.text.as_str()),
            _ => true,
        })
    }

    fn read_string(&mut self, quote: char) -> String {
        let mut text = String::new();
        while let Some(next) = self.take().filter(|next| *next != quote && *next != '\n') {
            text.push(if next == '\\' { self.read_escape() } else { next });
        }
        text
    }

    /// Reads on to the template's end, or to its next substitution.
    fn read_template(&mut self, mut token: JsToken) {
        while let Some(next) = self.take().filter(|next| *next != '`') {
            if next == '$' && self.take_if('{') {
                token.text += SUBSTITUTION;
                self.templates.push(OpenTemplate { token, open_braces: 0 });
                self.tokens.push(JsToken { kind: JsTokenKind::Sign, text: "${".into(), at: self.at - 2 });
                return;
            }
            token.text.push(if next == '\\' { self.read_escape() } else { next });
        }
        self.tokens.push(token);
    }

    fn read_pattern(&mut self) -> String {
        let mut text = String::new();
        let mut is_in_class = false;
        while let Some(next) = self.take().filter(|next| *next != '\n' && (*next != '/' || is_in_class)) {
            let names_class = self.code[self.at..].starts_with(|c: char| c.is_alphanumeric() && !"ux".contains(c));
            let spelled = match next {
                '\\' if names_class => self.take().map_or(' ', |_| ' '),
                '\\' => self.read_escape(),
                '[' | ']' => {
                    is_in_class = next == '[';
                    ' '
                }
                '{' if !is_in_class => {
                    self.take_while(|c| c.is_ascii_digit() || c == ',');
                    ' '
                }
                '|' | '(' | ')' => '\n',
                '^' | '$' | '*' | '+' | '?' | '}' => ' ',
                other => other,
            };
            text.push(if is_in_class { ' ' } else { spelled });
        }
        // Its flags.
        self.take_while(|c| c.is_ascii_lowercase());
        text
    }

    /// The character that follows a backslash.
    fn read_escape(&mut self) -> char {
        match self.take() {
            Some('n' | 'r') | None => '\n',
            Some('t' | 'b' | 'f' | 'v' | '0') => ' ',
            Some('x') => self.read_code_point(2),
            Some('u') => {
                if !self.take_if('{') {
                    return self.read_code_point(4);
                }
                let spelled = self.read_code_point(6);
                self.take_if('}');
                spelled
            }
            Some(other) => other,
        }
    }

    fn read_code_point(&mut self, max_digits: usize) -> char {
        let start = self.at;
        self.at += self.code[start..].bytes().take(max_digits).take_while(u8::is_ascii_hexdigit).count();
        u32::from_str_radix(&self.code[start..self.at], 16).ok().and_then(char::from_u32).unwrap_or(' ')
    }
}
