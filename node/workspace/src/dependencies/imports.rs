//! Tells whether source code imports a module. The code may be a fragment, and so is not parsed.

use std::path::Path;

use folklore_scope::Ecosystem;

use crate::used_code::is_among;

/// The characters that are read before a name. A whole file may be one line.
const CONTEXT_CHARS: usize = 256;

/// The ecosystem whose packages a source file can import.
pub(super) fn ecosystem_of(path: &Path) -> Option<Ecosystem> {
    let extension = path.extension()?.to_str()?;
    let extensions = |ecosystem| match ecosystem {
        Ecosystem::Cargo => "rs",
        Ecosystem::Npm => "js jsx mjs cjs ts tsx mts cts vue svelte astro",
        Ecosystem::Pypi => "py pyi pyw pyx ipynb",
    };
    Ecosystem::ALL.into_iter().find(|ecosystem| is_among(extension, extensions(*ecosystem)))
}

pub(super) fn imports(ecosystem: Ecosystem, code: &str, module: &str) -> bool {
    if ecosystem == Ecosystem::Pypi
        && let Some((parent, child)) = module.rsplit_once('.')
        && imports_from(code, parent, child)
    {
        return true;
    }
    occurrences(code, module).any(|(before, after)| match ecosystem {
        Ecosystem::Cargo => is_rust_path(before, after),
        Ecosystem::Npm => is_specifier(before, after),
        Ecosystem::Pypi => is_python_import(before, after),
    })
}

/// The text before and after each occurrence of a whole name.
fn occurrences<'a>(code: &'a str, name: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let is_in_name = |c: char| c.is_alphanumeric() || c == '_';
    let all = code.match_indices(name).map(move |(at, _)| (&code[..at], &code[at + name.len()..]));
    all.filter(move |(before, after)| !before.ends_with(is_in_name) && !after.starts_with(is_in_name))
}

fn last_line(text: &str) -> &str {
    let line = text.char_indices().rev().take(CONTEXT_CHARS).take_while(|(_, c)| *c != '\n');
    line.last().map_or("", |(start, _)| text[start..].trim_start())
}

fn is_in_comment(before: &str) -> bool {
    let line = last_line(before);
    ["//", "/*", "* "].iter().any(|start| line.starts_with(start))
}

fn is_rust_path(before: &str, after: &str) -> bool {
    let is_nested = before.strip_suffix("::").is_some_and(|outer| outer.ends_with(char::is_alphanumeric));
    let is_path = after.starts_with("::") || before.ends_with("use ") || before.ends_with("extern crate ");
    is_path && !is_nested && !is_in_comment(before)
}

fn is_specifier(before: &str, after: &str) -> bool {
    let Some(code) = before.trim_end_matches("npm:").strip_suffix(['"', '\'', '`']) else { return false };
    let code = code.trim_end().trim_end_matches('(');
    after.starts_with(['"', '\'', '`', '/', '@'])
        && ["from", "import", "require", ".mock"].iter().any(|keyword| code.ends_with(keyword))
        && !is_in_comment(before)
}

fn is_python_import(before: &str, after: &str) -> bool {
    let line = last_line(before);
    if line.starts_with('#') {
        return false;
    }
    if let Some(call) = line.strip_suffix(['"', '\'']) {
        return ["import_module(", "__import__(", "importorskip("].iter().any(|name| call.ends_with(name));
    }
    // A notebook has its lines in JSON strings.
    let statement = line.rsplit([';', ':']).next().unwrap_or_default().trim_start_matches([' ', '[', '"']);
    match statement.rsplit("\\n").next().unwrap_or_default().trim() {
        "import" => true,
        "from" => after.lines().next().is_some_and(|rest| rest.contains(" import") || rest.ends_with('\\')),
        list => list.starts_with("import ") && list.ends_with(','),
    }
}

/// A part of a namespace package, as in `from google.cloud import storage`.
fn imports_from(code: &str, parent: &str, child: &str) -> bool {
    code.split(&format!("from {parent} import ")).skip(1).any(|rest| {
        let end = if rest.starts_with('(') { ')' } else { '\n' };
        occurrences(rest.split(end).next().unwrap_or_default(), child).next().is_some()
    })
}
