//! An SVG writer.

use std::fmt::Write;

use super::style;

/// The width of every picture. At 7 inches, its text is 10 points high.
pub(super) const WIDTH: f64 = 640.0;
/// Where the horizontal axis of a plot ends.
pub(super) const RIGHT: f64 = WIDTH - 30.0;
/// The height of a line of text.
pub(super) const LINE: f64 = 19.0;
/// The space at the edges of a picture.
pub(super) const MARGIN: f64 = 12.0;

/// At least the width of a text, in any of the fonts that a renderer may choose.
pub(super) fn text_width(text: &str) -> f64 {
    text.chars().map(|c| if c.is_ascii() { 7.2 } else { 13.0 }).sum()
}

/// A picture under way, which grows downwards.
#[derive(Debug, Default)]
pub(super) struct Svg {
    height: f64,
    title: String,
    body: String,
}

/// Where a text stands against its point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Anchor {
    Start,
    Middle,
    End,
}

impl Svg {
    /// A picture that has only its title.
    pub(super) fn new(title: &str) -> Self {
        let mut svg = Self { height: MARGIN / 2.0, title: title.into(), body: String::new() };
        svg.text_line("bold", title);
        svg
    }

    /// Adds room at the bottom, and returns where it begins.
    pub(super) fn grow(&mut self, height: f64) -> f64 {
        let top = self.height;
        self.height += height;
        top
    }

    /// Adds a line of text at the bottom.
    pub(super) fn text_line(&mut self, class: &str, text: &str) {
        let top = self.grow(LINE);
        self.text((MARGIN, top + 14.0), Anchor::Start, class, text);
    }

    pub(super) fn line(&mut self, from: (f64, f64), to: (f64, f64), class: &str) {
        let ((x1, y1), (x2, y2)) = (from, to);
        self.put(format_args!(r#"<line x1="{x1:.1}" y1="{y1:.1}" x2="{x2:.1}" y2="{y2:.1}" class="{class}"/>"#));
    }

    pub(super) fn rect(&mut self, at: (f64, f64), size: (f64, f64), class: &str, about: &str) {
        let ((x, y), (w, h)) = (at, (size.0.max(0.5), size.1.max(0.5)));
        let title = escaped(about);
        self.put(format_args!(
            r#"<rect x="{x:.1}" y="{y:.1}" width="{w:.1}" height="{h:.1}" class="{class}"><title>{title}</title></rect>"#
        ));
    }

    pub(super) fn circle(&mut self, at: (f64, f64), radius: f64, class: &str, about: &str) {
        let ((x, y), title) = (at, escaped(about));
        self.put(format_args!(
            r#"<circle cx="{x:.1}" cy="{y:.1}" r="{radius:.1}" class="{class}"><title>{title}</title></circle>"#
        ));
    }

    pub(super) fn text(&mut self, at: (f64, f64), anchor: Anchor, class: &str, text: &str) {
        let anchor = match anchor {
            Anchor::Start => "start",
            Anchor::Middle => "middle",
            Anchor::End => "end",
        };
        let ((x, y), text) = (at, escaped(text));
        self.put(format_args!(r#"<text x="{x:.1}" y="{y:.1}" text-anchor="{anchor}" class="{class}">{text}</text>"#));
    }

    /// A text that reads upwards.
    pub(super) fn upward(&mut self, at: (f64, f64), class: &str, text: &str) {
        let ((x, y), text) = (at, escaped(text));
        self.put(format_args!(
            r#"<text transform="translate({x:.1} {y:.1}) rotate(-90)" text-anchor="middle" class="{class}">{text}</text>"#
        ));
    }

    /// A line through points.
    pub(super) fn path(&mut self, points: &[(f64, f64)], class: &str) {
        if points.len() > 1 {
            let d = outline(points);
            self.put(format_args!(r#"<path d="{d}" class="{class}"/>"#));
        }
    }

    /// An area with these corners.
    pub(super) fn area(&mut self, points: &[(f64, f64)], class: &str) {
        if points.len() > 2 {
            let d = outline(points);
            self.put(format_args!(r#"<path d="{d}Z" class="{class}"/>"#));
        }
    }

    fn put(&mut self, element: std::fmt::Arguments<'_>) {
        let _ = self.body.write_fmt(element);
        self.body.push('\n');
    }

    /// The element, to be put into a page that has [`style::for_page`], or to be made a file by [`standalone`].
    pub(super) fn finish(self) -> String {
        let Self { height, title, body } = self;
        let title = escaped(&title);
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH:.0} {height:.0}\" width=\"{WIDTH:.0}\" \
             height=\"{height:.0}\" class=\"plot\" role=\"img\" aria-label=\"{title}\">\n\
             <rect width=\"100%\" height=\"100%\" class=\"paper\"/>\n{body}</svg>"
        )
    }
}

fn outline(points: &[(f64, f64)]) -> String {
    let mut d = String::new();
    for (n, (x, y)) in points.iter().enumerate() {
        let _ = write!(d, "{}{x:.1} {y:.1}", if n == 0 { 'M' } else { 'L' });
    }
    d
}

/// A picture as a file of its own.
pub(super) fn standalone(svg: &str) -> String {
    let end = svg.find('>').map_or(0, |at| at + 1);
    let (head, rest) = svg.split_at(end);
    let sheet = style::for_file();
    format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{head}\n<style>{sheet}</style>{rest}\n")
}

/// Text with what XML takes for itself written out.
pub(super) fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&#39;"),
            // XML has no way to write these.
            c if c.is_control() && c != '\n' && c != '\t' => out.push('\u{fffd}'),
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_from_a_file_cannot_become_markup() {
        let mut svg = Svg::new("a\"><script>");
        svg.text((1.0, 1.0), Anchor::Start, "soft", "</text><script>alert('x')</script>\u{0}");
        let text = standalone(&svg.finish());
        assert!(!text.contains("<script>") && !text.contains('\u{0}'), "{text}");
        assert!(text.starts_with("<?xml") && text.contains("<style>"), "{text}");
    }
}
