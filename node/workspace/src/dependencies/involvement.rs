//! Tells whether a step involves a package: one of its files imports the package, or its command or output names it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

use folklore_scope::{Ecosystem, PackageVersions};

use super::{
    Dependencies, import_names,
    imports::{ecosystem_of, imports},
    reader,
};
use crate::used_code::{UsedCode, is_among, is_prose};

/// The files that are read for one step, and the start of each.
const MAX_FILES: usize = 32;
const MAX_FILE_BYTES: u64 = 512 * 1024;
/// The paths in an output that are looked for on disk.
const MAX_TRACED: usize = 128;
/// Files that have no imports, and name the packages that they configure or run.
const SETTINGS_EXTENSIONS: &str = "toml json jsonc yaml yml ini cfg txt sh bash zsh ps1 bat cmd mk css scss html";
/// Build tools list all packages in lines that begin with these words.
const LISTINGS: &str = "Compiling Checking Downloaded Downloading Adding Fresh plugins:";
/// The letter case of a name up to this length counts, so that "AI" is not the package `ai`.
const SHORT_NAME_BYTES: usize = 3;

/// The texts of one step that may show a package.
struct Evidence {
    sources: Vec<(Ecosystem, String)>,
    /// Commands, output and settings.
    words: String,
}

impl Dependencies {
    /// Those of the `packages` of which a step shows no sign. A prompt is an `output` without an action.
    pub fn uninvolved(&mut self, packages: &[String], action: &str, output: &str) -> Vec<String> {
        let mut gathered = BTreeMap::new();
        let mut uninvolved = Vec::new();
        for package in packages {
            let Ok(PackageVersions { ecosystem, name, .. }) = package.parse::<PackageVersions>() else { continue };
            let (folders, evidence) = gathered.entry(ecosystem).or_insert_with(|| {
                let folders = self.folders_in_work(ecosystem);
                let evidence = self.evidence(&folders, action, output);
                (folders, evidence)
            });
            let shows_any = |names: BTreeSet<String>| names.iter().any(|name| evidence.shows(ecosystem, name));
            if !shows_any(import_names::usual(ecosystem, &name))
                && !shows_any(self.other_names(ecosystem, folders, &name))
            {
                uninvolved.push(package.clone());
            }
        }
        uninvolved
    }

    fn folders_in_work(&mut self, ecosystem: Ecosystem) -> BTreeSet<PathBuf> {
        let members = self.members(ecosystem);
        members.iter().chain(&self.places).flat_map(|place| self.upwards(place)).collect()
    }

    /// The names in a package's metadata, and the project's aliases for it.
    fn other_names(&mut self, ecosystem: Ecosystem, folders: &BTreeSet<PathBuf>, name: &str) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for folder in folders {
            if *folder == self.root || reader(ecosystem).is_project(folder) {
                names.extend(import_names::from_metadata(ecosystem, folder, name));
                let requirements = self.resolver(ecosystem).requirements(folder);
                let entries = requirements.iter().filter(|it| it.name == name);
                names.extend(entries.flat_map(|it| import_names::usual(ecosystem, &it.key)));
            }
        }
        names.remove("");
        names
    }

    fn evidence(&self, folders: &BTreeSet<PathBuf>, action: &str, output: &str) -> Evidence {
        let code = UsedCode::of(action);
        let mut evidence = Evidence { sources: Vec::new(), words: code.commands };
        let mut paths = self.places.clone();
        // An edit's result only repeats the file.
        if code.written.is_empty() || !evidence.words.trim().is_empty() {
            paths.extend(self.own_files_in(&evidence.words, folders));
            for line in output.lines() {
                if !is_among(line.split_whitespace().next().unwrap_or_default(), LISTINGS) {
                    evidence.words.extend(["\n", line]);
                }
            }
            paths.extend(self.own_files_in(output, folders));
        }
        for file in code.written {
            if self.places == [self.root.clone()] {
                // An MCP client does not say which files its call has touched.
                paths.extend(self.own_files_in(&file.path, folders));
            }
            evidence.add_file(Path::new(&file.path), file.text);
        }
        let mut seen = BTreeSet::new();
        for path in paths.iter().filter(|path| seen.insert(*path) && path.is_file()).take(MAX_FILES) {
            evidence.add_file(path, read_start(path).unwrap_or_default());
        }
        // The project's own folder may be called like a package.
        if self.root.parent().is_some() {
            evidence.words = evidence.words.replace(&*self.root.to_string_lossy(), "");
        }
        evidence
    }

    /// The project's source files that `text` names, from any of `folders`.
    fn own_files_in(&self, text: &str, folders: &BTreeSet<PathBuf>) -> Vec<PathBuf> {
        let is_installed = |path: &Path| path.iter().any(|name| name == "node_modules" || name == "site-packages");
        let mut seen = BTreeSet::new();
        let named = source_paths(text).rev().filter(|path| !is_installed(path) && seen.insert(*path));
        let paths = named.take(MAX_TRACED).flat_map(|path| folders.iter().map(move |folder| folder.join(path)));
        let existing =
            paths.filter(|path| path.is_file()).filter_map(|path| folklore_os::dirs::canonicalize(path).ok());
        existing.filter(|path| path.starts_with(&self.root)).collect()
    }
}

/// What look like the paths of source files.
pub fn source_paths(text: &str) -> impl DoubleEndedIterator<Item = &Path> {
    // Python quotes its paths, which may then have spaces.
    let quoted = text.lines().filter_map(|line| line.split('"').nth(1));
    let words = text.split(|c: char| c.is_whitespace() || "\"'`(),:".contains(c));
    quoted.chain(words).filter(|word| *word != "Node.js").map(Path::new).filter(|path| ecosystem_of(path).is_some())
}

fn read_start(path: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(MAX_FILE_BYTES).read_to_end(&mut bytes).ok()?;
    Some(folklore_os::text::decode(&bytes).as_str().to_owned())
}

impl Evidence {
    fn add_file(&mut self, path: &Path, text: String) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if let Some(ecosystem) = ecosystem_of(path) {
            self.sources.push((ecosystem, text));
            // A tool loads `TOOL.config.js` itself.
            if let Some((tool, _)) = name.split_once(".config.") {
                self.words.extend(["\n", tool]);
            }
        } else if !is_prose(path) {
            self.words.extend(["\n", name.trim_start_matches('.')]);
            match path.extension().and_then(|extension| extension.to_str()) {
                // A package may have a language of its own, as in `schema.prisma`.
                Some(extension) if !is_among(extension, SETTINGS_EXTENSIONS) => self.words.extend(["\n", extension]),
                _ => self.words.extend(["\n", &text.replace("[tool.", "[")]),
            }
        }
    }

    fn shows(&self, ecosystem: Ecosystem, name: &str) -> bool {
        self.sources.iter().any(|(language, code)| *language == ecosystem && imports(ecosystem, code, name))
            || has_name(&self.words, name)
            || (name.contains('.') && has_name(&self.words, &name.replace('.', "/")))
    }
}

/// `zod/v4`, `zod-4.1` and `ZodError` name `zod`. `zodiac`, `zod-forms` and `user.zod` do not.
fn has_name(text: &str, name: &str) -> bool {
    text.to_ascii_lowercase().match_indices(&name.to_ascii_lowercase()).any(|(at, _)| {
        let (found, after) = text[at..].split_at(name.len());
        let is_inside = text[..at].ends_with(|c: char| c.is_alphanumeric() || "-_.".contains(c));
        let continues = after.starts_with(|c: char| c.is_lowercase() || c.is_ascii_digit() || c == '_')
            || after.strip_prefix('-').is_some_and(|rest| rest.starts_with(char::is_alphabetic));
        let is_acronym = name.len() <= SHORT_NAME_BYTES && found.get(1..) != name.get(1..);
        !is_inside && !continues && !is_acronym
    })
}
