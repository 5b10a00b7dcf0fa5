//! Words proposed lines as a diff that appends them to a checkout's AGENTS.md.

use std::{fs, path::Path};

use folklore_api::{ApiError, ApiResult};
use folklore_os::dirs::canonicalize;
use folklore_sharing::cannot;

const FILE: &str = "AGENTS.md";
const HEADING: &str = "## Lessons for every task";

/// `None` if the file has all `lines`. `root` is canonical.
pub(super) fn diff(root: &Path, lines: &[String]) -> ApiResult<Option<String>> {
    // The file is often a link to CLAUDE.md, and git patches no file through a link.
    let Ok(path) = canonicalize(root.join(FILE)) else { return Ok(appending(FILE, None, lines)) };
    let name = match path.strip_prefix(root) {
        Ok(name) if path.is_file() && !name.starts_with(".git") => name.to_string_lossy().replace('\\', "/"),
        _ => return Err(ApiError::refused(format!("{FILE} leads to no file of the checkout, so git cannot patch it"))),
    };
    let old = fs::read_to_string(&path).map_err(cannot(format!("read {name}")))?;
    Ok(appending(&name, Some(&old), lines))
}

fn appending(name: &str, old: Option<&str>, lines: &[String]) -> Option<String> {
    let text = old.unwrap_or_default();
    let mut added: Vec<&str> = lines.iter().map(String::as_str).collect();
    added.retain(|line| text.lines().all(|known| known.trim() != *line));
    if added.is_empty() {
        return None;
    }
    if text.lines().rfind(|line| line.starts_with('#')) != Some(HEADING) {
        added.splice(0..0, [HEADING, ""]);
        if !text.is_empty() {
            added.insert(0, "");
        }
    }
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let source = if old.is_some() { format!("a/{name}") } else { "/dev/null".to_owned() };
    let mut diff = format!("--- {source}\n+++ b/{name}\n");
    if let Some(last) = text.split_inclusive('\n').next_back() {
        let number = text.lines().count();
        diff += &format!("@@ -{number},1 +{number},{} @@\n", added.len() + 1);
        if last.ends_with('\n') {
            diff += &format!(" {last}");
        } else {
            diff += &format!("-{last}\n\\ No newline at end of file\n+{last}{newline}");
        }
    } else {
        diff += &format!("@@ -0,0 +1,{} @@\n", added.len());
    }
    diff.extend(added.into_iter().flat_map(|line| ["+", line, newline]));
    Some(diff)
}
