//! Reads one line of a page's tree, in any of these notations:
//!
//! ```text
//! [12] button 'Search', clickable        an accessibility tree with leading ids, also as uid=12
//! - button "Search" [ref=e12]            an ARIA snapshot
//! [12]<button title=Search />            numbered HTML, whose text may follow or be indented below
//! ```

/// Every page has one of these.
pub(super) const MARKS: [&str; 3] = ["[", "uid=", "RootWebArea"];
const MAX_ID_BYTES: usize = 16;
const MAX_NAME_BYTES: usize = 80;
const TEXT: &str = "text";
const ROOT: &str = "page";
const PASSWORD_FIELD: &str = "password field";
/// An accessibility tree does not mark a password field, so its label must show it.
const PASSWORD_NAMES: &str = "passw,passphrase,passcode,pwd,kennwort,mot de passe,contraseña,senha,wachtwoord,hasło,пароль,密码,パスワード,비밀번호";
const CODE_NAMES: [&str; 4] = ["pin", "otp", "cvv", "cvc"];
/// The ARIA roles that matter even without a label.
const CONTROLS: [&str; 16] = [
    "link",
    "button",
    "textbox",
    "searchbox",
    "combobox",
    "checkbox",
    "radio",
    "switch",
    "slider",
    "spinbutton",
    "option",
    "menuitem",
    "tab",
    "treeitem",
    "dialog",
    "alertdialog",
];
/// The further roles that a description names. Any other element is described by its text alone.
const STRUCTURES: [&str; 5] = ["row", "heading", "alert", "img", "image"];
const STATES: [&str; 6] = ["disabled", "checked", "selected", "expanded", "pressed", "invalid"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Notation {
    Tree,
    Html,
    Plain,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Node<'a> {
    pub indent: usize,
    /// Empty if an agent cannot refer to it.
    pub id: &'a str,
    pub role: &'static str,
    pub label: &'a str,
    /// What a field holds, or the text that follows an element.
    value: &'a str,
    attributes: &'a str,
    notation: Notation,
}

impl<'a> Node<'a> {
    pub fn parse(line: &'a str) -> Self {
        let indent = line.len() - line.trim_start_matches([' ', '\t']).len();
        let text = line.trim();
        let plain =
            Self { indent, id: "", role: TEXT, label: text, value: "", attributes: "", notation: Notation::Plain };
        let parsed = match leading_id(text) {
            Some((id, rest)) if rest.starts_with('<') => Self { id, ..plain }.with_html(&rest[1..]),
            Some((id, rest)) => Self { id, ..plain }.with_role_and_label(rest),
            None => match text.strip_prefix("- ") {
                Some(item) => plain.with_snapshot_item(item),
                None => plain.with_role_and_label(text),
            },
        };
        parsed.unwrap_or(plain)
    }

    fn with_role_and_label(self, text: &'a str) -> Option<Self> {
        let (word, rest) = split_word(text)?;
        let role = known_role(word);
        // A sentence may also begin with a word and a quotation.
        if self.id.is_empty() && self.indent == 0 && role != ROOT {
            return None;
        }
        let (label, attributes) = quoted(rest.strip_prefix(' ')?)?;
        let value = attribute(attributes, if role == ROOT { "url" } else { "value" });
        Some(Self { role, label, value, attributes, notation: Notation::Tree, ..self })
    }

    fn with_snapshot_item(self, item: &'a str) -> Option<Self> {
        if item.starts_with('/') {
            // A property of the element above, such as its address.
            return Some(Self { label: "", notation: Notation::Tree, ..self });
        }
        // YAML quotes an item that has a colon.
        let (word, rest) = split_word(item.trim_start_matches('\''))?;
        let (label, rest) = quoted(rest.trim_start()).unwrap_or(("", rest));
        let (attributes, value) = rest.split_once(':').unwrap_or((rest, ""));
        if !word.starts_with(char::is_lowercase) || !(attributes.len() <= 1 || attributes.starts_with(" [")) {
            return None;
        }
        let id = attributes.split_once("[ref=").and_then(|(_, rest)| rest.split_once(']')).map_or("", |(id, _)| id);
        let value = value.trim().trim_matches('"');
        Some(Self { id, role: known_role(word), label, value, attributes, notation: Notation::Tree, ..self })
    }

    fn with_html(self, element: &'a str) -> Option<Self> {
        let (tag, rest) = split_word(element).filter(|(_, rest)| rest.starts_with([' ', '/', '>']))?;
        let (attributes, content) = rest.split_once('>')?;
        let attributes = attributes.trim_end_matches(['/', ' ']);
        let role = match attribute(attributes, "role") {
            "" => implicit_role(tag, attribute(attributes, "type")),
            stated => stated,
        };
        let content = content.split("</").next()?.trim_end_matches("/>").trim_matches([' ', '"', ';']);
        let names = ["aria-label", "placeholder", "title", "alt", "name"].map(|name| attribute(attributes, name));
        let label = [content].into_iter().chain(names).find(|label| !label.is_empty()).unwrap_or_default();
        let value = attribute(attributes, "value");
        Some(Self { role: known_role(role), label, value, attributes, notation: Notation::Html, ..self })
    }

    /// Numbered citations and log lines look like elements too, but have no role of a control.
    pub fn proves_page(&self) -> bool {
        let has_reference = self.notation == Notation::Tree && self.attributes.contains("[ref=");
        self.role == ROOT || has_reference || (!self.id.is_empty() && CONTROLS.contains(&self.role))
    }

    /// Whether it is a heading or a closing tag of the prompt around a page.
    pub fn ends_section(&self) -> bool {
        let is_heading = self.label.trim_start_matches('#').starts_with(' ');
        !self.is_in_tree() && (is_heading || self.label.starts_with("</"))
    }

    pub fn is_element(&self) -> bool {
        self.notation != Notation::Plain
    }

    pub fn is_in_tree(&self) -> bool {
        self.is_element() || self.indent > 0
    }

    /// An HTML element without a label takes the text that is indented below it.
    pub fn labelled_by(self, next: Option<&Self>) -> Self {
        let needs_label = self.notation == Notation::Html && self.label.is_empty() && self.role != "row";
        match next {
            Some(text) if needs_label && text.id.is_empty() && text.indent > self.indent => {
                Self { label: text.label, ..self }
            }
            _ => self,
        }
    }

    fn is_password(&self) -> bool {
        self.role == "textbox" && (attribute(self.attributes, "type") == "password" || names_password(self.label))
    }

    pub fn name(&self) -> String {
        let role = if self.is_password() { PASSWORD_FIELD } else { self.role };
        match if self.label.is_empty() && self.role == TEXT { self.value } else { self.label } {
            "" => role.to_owned(),
            label if label.len() <= MAX_NAME_BYTES => [role, " '", label, "'"].concat(),
            label => format!("{role} '{}'", folklore_store::run::shorten(label, MAX_NAME_BYTES)),
        }
    }

    /// `None` if it only groups other elements, or repeats the text of its `parent`.
    pub fn description(&self, parent: Option<&Self>) -> Option<String> {
        let text = if self.label.is_empty() { self.value } else { self.label }.trim();
        if self.role == TEXT {
            let is_repeated = |parent: &Self| {
                parent.role != ROOT && (parent.label.contains(text) || parent.value == text || parent.is_password())
            };
            if text.is_empty() || parent.is_some_and(is_repeated) {
                return None;
            }
            let has_both = !self.label.is_empty() && !self.value.is_empty();
            return Some(if has_both { format!("{text}: {}", self.value) } else { text.to_owned() });
        }
        if text.is_empty() && !CONTROLS.contains(&self.role) {
            return None;
        }
        let mut description = match self.label {
            "" => self.role.to_owned(),
            label => [self.role, " '", label, "'"].concat(),
        };
        if !self.value.is_empty() && !self.is_password() {
            description += &format!(" with {}", self.value);
        }
        for state in self.attributes.split([' ', ',', '[', ']']).filter_map(true_state) {
            description += &format!(", {state}");
        }
        Some(description)
    }
}

/// The ARIA role of an HTML element, or else its tag. `kind` is an input's type.
pub(crate) fn implicit_role<'a>(tag: &'a str, kind: &'a str) -> &'a str {
    match (tag, kind) {
        ("a", _) => "link",
        ("tr", _) => "row",
        ("select", _) => "combobox",
        ("input", "submit" | "button" | "reset" | "image" | "file") => "button",
        ("input", "checkbox" | "radio") => kind,
        ("input" | "textarea", _) => "textbox",
        _ => tag,
    }
}

/// Whether `text` has the form of an element's [name](Node::name).
pub(super) fn is_name(text: &str) -> bool {
    let role = text.split(" '").next().unwrap_or(text);
    role == PASSWORD_FIELD || known_role(role) == role
}

fn known_role(word: &str) -> &'static str {
    if word == "RootWebArea" {
        return ROOT;
    }
    CONTROLS.iter().chain(&STRUCTURES).copied().find(|role| *role == word).unwrap_or(TEXT)
}

fn true_state(attribute: &str) -> Option<&str> {
    let (state, value) = attribute.split_once('=').unwrap_or((attribute, "true"));
    (STATES.contains(&state) && value.trim_matches(['\'', '"']).eq_ignore_ascii_case("true")).then_some(state)
}

/// The id at the start of a line, after any marks such as `*` or `|SCROLL|`, and the rest of the line.
fn leading_id(line: &str) -> Option<(&str, &str)> {
    let unmarked = if line.starts_with(['*', '|']) { &line[line.find('[')?..] } else { line };
    let (id, rest) = match unmarked.strip_prefix('[') {
        Some(rest) => rest.split_once(']')?,
        None => unmarked.strip_prefix("uid=")?.split_once(' ')?,
    };
    let is_id = id.len() <= MAX_ID_BYTES
        && id.bytes().any(|it| it.is_ascii_digit())
        && id.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-".contains(&it));
    is_id.then(|| (id, rest.trim_start_matches([':', ' '])))
}

fn split_word(text: &str) -> Option<(&str, &str)> {
    let length = text.bytes().take_while(u8::is_ascii_alphanumeric).count();
    (length > 0).then(|| text.split_at(length))
}

/// The string literal at the start of `text` without its quotes, and what follows it.
pub(super) fn quoted(text: &str) -> Option<(&str, &str)> {
    let quote = text.chars().next().filter(|it| matches!(it, '\'' | '"'))?;
    let inside = &text[1..];
    let (end, _) = inside.match_indices(quote).find(|(at, _)| !inside[..*at].ends_with('\\'))?;
    Some((&inside[..end], &inside[end + 1..]))
}

/// The value of `name=`, or an empty string. A value without quotes lasts until the next attribute.
fn attribute<'a>(attributes: &'a str, name: &str) -> &'a str {
    let is_named = |at: &usize| attributes[..*at].strip_suffix(name).is_some_and(|before| before.ends_with(' '));
    let Some(at) = attributes.match_indices('=').map(|(at, _)| at).find(is_named) else { return "" };
    let rest = &attributes[at + 1..];
    if let Some((value, _)) = quoted(rest) {
        return value;
    }
    let before_next = rest.split_once('=').and_then(|(before, _)| before.rsplit_once(' '));
    before_next.map_or(rest, |(value, _)| value)
}

pub(super) fn names_password(text: &str) -> bool {
    let lower = text.to_lowercase();
    let mut words = lower.split(|it: char| !it.is_alphabetic());
    PASSWORD_NAMES.split(',').any(|name| lower.contains(name)) || words.any(|word| CODE_NAMES.contains(&word))
}
