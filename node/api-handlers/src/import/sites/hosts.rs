//! Decides which hosts a file of site notes is for. A folder's name, such as `hackernews`, need not be a host's.
//!
//! Notes also quote addresses that they are not about, such as a page's links. So a file that names no hosts is only
//! for that of its first address, that of most of its addresses, and the domains that are called like its folder.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use folklore_formats::{
    file_name,
    markdown::sites::{self, SiteNote},
};
use folklore_scope::Host;

/// The hosts of one file. Each gets a copy of it.
const MAX_HOSTS: usize = 8;
/// A file called `node.js.md` or `forms.old.md` is named after no domain.
const NO_TOP_LEVEL_DOMAINS: [&str; 14] =
    ["bak", "draft", "en", "html", "js", "json", "md", "new", "notes", "old", "py", "ts", "txt", "yaml"];

/// The hosts of an import's files.
pub(in crate::import) struct SiteHosts {
    files: BTreeMap<PathBuf, Vec<Host>>,
    /// The names of the files that the import has left out so far.
    pub without_host: Vec<String>,
}

impl SiteHosts {
    /// A file without any address is for the hosts that all other files of its folder are for, or else for the domain
    /// that its folder is named after.
    pub fn read<'a>(paths: impl Iterator<Item = &'a Path>) -> Self {
        let mut files = BTreeMap::new();
        let mut shared = BTreeMap::<Option<&Path>, Vec<Host>>::new();
        for path in paths {
            // The import reports a file that cannot be read when it gets there.
            let Ok(note) = sites::read(path) else { continue };
            let hosts = hosts_of(&note, path);
            if is_named_after_host(path, &hosts) {
                // The folder has one file for each site.
                shared.insert(path.parent(), Vec::new());
            } else if !hosts.is_empty() {
                shared.entry(path.parent()).or_insert_with(|| hosts.clone()).retain(|host| hosts.contains(host));
            }
            files.insert(path.to_owned(), hosts);
        }
        for (path, hosts) in files.iter_mut().filter(|(_, hosts)| hosts.is_empty()) {
            hosts.extend(shared.get(&path.parent()).into_iter().flatten().cloned());
            if hosts.is_empty() {
                hosts.extend(domain_named(&folder_name(path)));
            }
        }
        Self { files, without_host: Vec::new() }
    }

    pub fn of(&self, path: &Path) -> &[Host] {
        self.files.get(path).map(Vec::as_slice).unwrap_or_default()
    }
}

pub(super) fn folder_name(path: &Path) -> String {
    path.parent().map(file_name).unwrap_or_default()
}

fn file_stem(path: &Path) -> String {
    path.file_stem().unwrap_or_default().to_string_lossy().into_owned()
}

fn is_named_after_host(path: &Path, hosts: &[Host]) -> bool {
    let is_called_so = |name: String| hosts.iter().any(|host| is_called(host, name.trim_start_matches("www.")));
    is_called_so(file_stem(path)) && !is_called_so(folder_name(path))
}

/// The host that a name or a URL stands for, unless it may be an ordinary word or a file's name.
fn domain_named(name: &str) -> Option<Host> {
    let host = Host::parse(name).filter(|host| host.is_domain() || host.must_be_hidden())?;
    let is_file = host.to_string().rsplit_once('.').is_none_or(|(_, last)| NO_TOP_LEVEL_DOMAINS.contains(&last));
    if is_file { None } else { Some(host) }
}

fn hosts_of(note: &SiteNote, path: &Path) -> Vec<Host> {
    let mut hosts = BTreeSet::from_iter(note.declared_hosts.iter().filter_map(|name| Host::parse(name)));
    if hosts.is_empty() {
        hosts.extend(note.possible_hosts.iter().filter_map(|name| domain_named(name)).take(MAX_HOSTS));
    }
    if hosts.is_empty() {
        hosts.extend(domain_named(&file_stem(path)));
    }
    if hosts.is_empty() {
        hosts = derived(&note.text, &folder_name(path));
    }
    // A domain's notes also come on its subdomains.
    let is_covered = |host: &Host| host.and_parents().iter().any(|parent| parent != host && hosts.contains(parent));
    hosts.iter().filter(|host| !is_covered(host)).cloned().collect()
}

fn derived(text: &str, folder: &str) -> BTreeSet<Host> {
    let mut addresses = Vec::from_iter(text.split_whitespace().flat_map(Host::linked_in));
    // A local address is that of the reader's own browser or proxy, and a name without a domain is a template's start.
    addresses.retain(|host| host.is_domain() || host.must_be_hidden());
    let mut counts = BTreeMap::<&Host, usize>::new();
    for host in &addresses {
        *counts.entry(host).or_default() += 1;
    }
    let most_used = addresses.iter().min_by_key(|host| Reverse(counts[host]));
    let mut hosts = BTreeSet::from_iter(addresses.first().into_iter().chain(most_used).cloned());
    let domains = BTreeSet::from_iter(counts.into_keys().flat_map(Host::and_parents));
    let room = MAX_HOSTS - hosts.len();
    hosts.extend(domains.into_iter().filter(|domain| is_called(domain, folder)).take(room));
    hosts
}

/// Whether a name spells a domain or its first label, as `dev-to` and `dev` do for `dev.to`.
fn is_called(domain: &Host, name: &str) -> bool {
    let letters = |text: &str| String::from_iter(text.to_lowercase().chars().filter(|c| c.is_alphanumeric()));
    let domain = domain.to_string();
    let first_label = domain.split('.').next().unwrap_or_default();
    [letters(&domain), letters(first_label)].contains(&letters(name))
}
