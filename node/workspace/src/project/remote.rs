//! Names a repository by its git remote, so that all spellings of one remote agree.

use std::fs;

use super::paths::native;

/// The values of `key` in the sections `[section "NAME"]` of a git configuration, each with its name.
pub(super) fn values<'a>(config: &'a str, section: &str, key: &str) -> Vec<(&'a str, &'a str)> {
    let (mut name, mut found) = (None, Vec::new());
    for line in config.lines().map(str::trim) {
        if let Some(header) = line.strip_prefix('[') {
            name = header.strip_prefix(section).and_then(|rest| rest.split('"').nth(1));
        } else if let (Some(name), Some((left, value))) = (name, line.split_once('='))
            && left.trim().eq_ignore_ascii_case(key)
        {
            found.push((name, value.trim().trim_matches('"')));
        }
    }
    found
}

/// `host/path` without scheme, credentials, port or query. `None` for a path on this machine.
pub fn address(url: &str) -> Option<String> {
    let url = url.strip_prefix("file://").unwrap_or(url);
    // A drive letter is no host.
    if cfg!(windows) && native(url).is_absolute() {
        return None;
    }
    let (address, separator) = url.split_once("://").map_or((url, ':'), |(_, address)| (address, '/'));
    let address = address.rsplit_once('@').map_or(address, |(_, address)| address);
    let (host, path) = address.split_once(separator)?;
    let host = host.rsplit_once(':').map_or(host, |(host, _)| host);
    let path = path.split_once(['?', '#']).map_or(path, |(path, _)| path);
    Some(format!("{host}/{}", path.trim_matches('/').trim_end_matches(".git")).to_lowercase())
}

/// Like [`address`], after git's `insteadOf` rules and SSH host aliases, and in the form of a host's web pages.
pub(super) fn resolve(url: &str, config: &str) -> Option<String> {
    let config = [config, &user_file(".gitconfig"), &user_file(".config/git/config")].join("\n");
    let rules = values(&config, "url", "insteadOf").into_iter().filter(|(_, short)| url.starts_with(short));
    // A rule for a whole URL usually points to a mirror, which only this machine uses.
    let rule = rules.filter(|(_, short)| !short.contains('.')).max_by_key(|(_, short)| short.len());
    let url = rule.map_or(url.to_owned(), |(long, short)| format!("{long}{}", &url[short.len()..]));
    let address = address(&url)?;
    let (host, path) = address.split_once('/')?;
    let real = if url.starts_with("http") { None } else { ssh_host_name(&user_file(".ssh/config"), host) };
    Some(canonical(real.as_deref().unwrap_or(host), path))
}

/// Hosts serve one repository under several names: `ssh.github.com`, or `v3/org/project/repo` on Azure DevOps.
fn canonical(host: &str, path: &str) -> String {
    let bare = ["ssh.", "altssh.", "www."].iter().find_map(|prefix| host.strip_prefix(prefix));
    let host = bare.filter(|bare| bare.contains('.')).unwrap_or(host);
    let service = if host == "dev.azure.com" { "v3/" } else { "scm/" };
    let path = path.strip_prefix(service).filter(|rest| rest.contains('/')).unwrap_or(path);
    format!("{host}/{}", path.replace("/_git/", "/"))
}

fn ssh_host_name(config: &str, alias: &str) -> Option<String> {
    let mut applies = false;
    for line in config.lines() {
        let mut words = line.split([' ', '\t', '=']).filter(|word| !word.is_empty());
        match words.next().map(str::to_lowercase).as_deref() {
            Some("host" | "match") => applies = words.any(|name| name.eq_ignore_ascii_case(alias)),
            Some("hostname") if applies => {
                return Some(words.next()?.trim_matches('"').replace("%h", alias).to_lowercase());
            }
            _ => {}
        }
    }
    None
}

fn user_file(name: &str) -> String {
    let path = folklore_os::dirs::home().map(|home| home.join(name));
    path.and_then(|path| fs::read_to_string(path).ok()).unwrap_or_default()
}

/// The project name for a name that a caller gave, which may be a remote's URL.
pub fn normalise(name: &str) -> String {
    let is_url = name.contains("://") || name.split_once(':').is_some_and(|(host, _)| host.contains('@'));
    let address = address(name).filter(|_| is_url);
    address.as_ref().and_then(|it| it.split_once('/')).map_or(name.to_owned(), |(host, path)| canonical(host, path))
}

/// An HTTP URL without its user and password. An SSH URL needs its user, and has no password.
pub fn without_credentials(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://").filter(|(scheme, _)| scheme.starts_with("http")) else {
        return url.into();
    };
    let authority = &rest[..rest.find('/').unwrap_or(rest.len())];
    format!("{scheme}://{}", &rest[authority.rfind('@').map_or(0, |at| at + 1)..])
}

/// Checks that a URL is fit for other people's machines: it runs no program, and holds no credential or local path.
pub fn check_shared(url: &str) -> Result<(), &'static str> {
    let is_network = match url.split_once("://") {
        Some((scheme, _)) => ["https", "http", "ssh", "git"].contains(&scheme),
        None => url
            .split_once(':')
            .is_some_and(|(host, path)| host.len() > 1 && !host.contains(['/', '\\']) && !path.starts_with(':')),
    };
    if !is_network || url.starts_with('-') || url.contains(|c: char| c.is_whitespace() || c.is_control()) {
        Err("the remote must be an HTTPS or SSH URL, which works on every member's machine")
    } else if without_credentials(url) != url {
        Err("the remote's URL must hold no user or password: git's credential helper supplies them")
    } else {
        Ok(())
    }
}
