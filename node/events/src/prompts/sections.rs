//! Reads the labelled sections of a prompt: `## Goal`, `<goal>…</goal>` and `GOAL:`.

/// The last words of the labels that programs give to a task.
const GOAL_LABELS: [&str; 8] = ["goal", "task", "objective", "request", "intent", "instruction", "query", "question"];
/// With these first words, a label belongs to the agent's own notes or to a sample.
const NOT_THE_USERS: [&str; 5] = ["next", "previous", "last", "example", "sub"];
const MAX_LABEL_WORDS: usize = 5;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Opening {
    Heading(usize),
    Element,
    Colon,
}

struct Label<'a> {
    opening: Opening,
    name: &'a str,
    /// What follows on the same line.
    text: &'a str,
}

impl<'a> Label<'a> {
    fn of(line: &'a str) -> Option<Self> {
        let heading = line.trim_start_matches('#');
        let (opening, (name, text)) = if heading.len() < line.len() {
            (Opening::Heading(line.len() - heading.len()), heading.split_once(':').unwrap_or((heading, "")))
        } else if let Some(element) = line.strip_prefix('<') {
            (Opening::Element, element.split_once('>')?)
        } else {
            (Opening::Colon, line.split_once(':')?)
        };
        let is_name = name.starts_with(char::is_uppercase) && name.split(' ').count() <= MAX_LABEL_WORDS;
        (is_name || opening != Opening::Colon).then_some(Self { opening, name: name.trim(), text })
    }

    /// The section's text. `following` is all that comes after the label.
    fn body<'t>(&self, following: &'t str) -> &'t str {
        if self.opening == Opening::Element {
            return following.split_once(&format!("</{}>", self.name)).map_or("", |(body, _)| body);
        }
        let mut lines = following.split_inclusive('\n');
        let first = lines.next().map_or(0, str::len);
        let own = lines.take_while(|line| Label::of(line).is_none_or(|next| !self.ends_at(&next)));
        &following[..first + own.map(str::len).sum::<usize>()]
    }

    /// A goal may have headings and fields of its own, such as "Name: Ida".
    fn ends_at(&self, next: &Label<'_>) -> bool {
        let is_capitalized = |label: &Label<'_>| !label.name.contains(char::is_lowercase);
        match (self.opening, next.opening) {
            (Opening::Heading(own), Opening::Heading(other)) => other <= own,
            (Opening::Heading(_), _) => false,
            (_, Opening::Colon) => is_capitalized(next) || !is_capitalized(self),
            _ => true,
        }
    }
}

/// The sections whose label `is_wanted`, by its words in lower case.
fn sections(text: &str, is_wanted: impl Fn(&[&str]) -> bool) -> Vec<(Opening, &str)> {
    let mut found = Vec::new();
    let mut rest = text;
    while let Some(line) = rest.split_inclusive('\n').next() {
        let mut read = line.len();
        if let Some(label) = Label::of(line.trim_end())
            && is_wanted(&Vec::from_iter(label.name.to_lowercase().split([' ', '_', '-'])))
        {
            let start = line.trim_end().len() - label.text.len();
            let body = label.body(&rest[start..]);
            if body.is_empty() {
                break;
            }
            found.push((label.opening, body.trim()));
            read = read.max(start + body.len());
        }
        rest = &rest[read..];
    }
    found.retain(|(_, body)| !body.is_empty());
    found
}

/// The text that the program has labelled as the goal, in English.
pub fn goal(prompt: &str) -> Option<String> {
    let mut goals = sections(prompt, |words| match words {
        [noun] => GOAL_LABELS.contains(noun),
        [first, noun] => GOAL_LABELS.contains(noun) && !NOT_THE_USERS.contains(first),
        _ => false,
    });
    // In a prompt with markup, "Question:" is the text of a page or of a note.
    if goals.iter().any(|(opening, _)| *opening != Opening::Colon) {
        goals.retain(|(opening, _)| *opening != Opening::Colon);
    }
    let bodies = Vec::from_iter(goals.into_iter().map(|(_, body)| body));
    (!bodies.is_empty()).then(|| bodies.join("\n"))
}

/// The sections that report an error, such as `## Error from the last action`.
pub fn errors(prompt: &str) -> impl Iterator<Item = &str> {
    let found = sections(prompt, |words| words.contains(&"error")).into_iter();
    found.filter(|(opening, _)| *opening != Opening::Colon).map(|(_, body)| body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_goal_is_found_by_its_label_and_keeps_its_own_fields() {
        let whole = "Add a member.\nName: Ida";
        for prompt in [
            "# Instructions\nBe brief.\n## Goal:\nGOAL\n\n# History of the task:\nnone",
            "<history>\nNext goal: look\n</history>\n<user_request>GOAL</user_request>\nQuestion: from the page",
            "URL: /\r\nOBJECTIVE: GOAL\r\nPREVIOUS ACTION: None",
        ] {
            assert_eq!(goal(&prompt.replace("GOAL", whole)).as_deref(), Some(whole), "{prompt}");
        }
        for prompt in ["## Ziel\nBuchen", "<task>never closed", "## Goal\n## Page", "Task:"] {
            assert_eq!(goal(prompt), None, "{prompt}");
        }
    }
}
