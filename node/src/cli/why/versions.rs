//! The versions that the checkout has of the packages in a conversation's lessons.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{ConversationReport, ShowResponse};
use folklore_scope::{PackageVersions, package_of};
use folklore_store::run::one_line;
use folklore_workspace::{Dependencies, Project, VersionInUse, touched::from_root};

use crate::cli::words::table;

/// By package, as in `pypi:httpx`.
pub(super) type Versions = BTreeMap<String, BTreeSet<VersionInUse>>;

/// Empty outside the conversation's project. The daemon cannot tell, because it may be on another machine.
pub(super) fn find(conversation: &ConversationReport, lessons: &[ShowResponse]) -> Versions {
    let mut versions = Versions::new();
    let Ok(folder) = std::env::current_dir() else { return versions };
    let project = Project::of(&folder);
    if !project.names().contains(&conversation.project) {
        return versions;
    }
    let given = lessons.iter().filter_map(|it| package_of(&it.lesson.fields));
    // A scope is in words, one of which may be a package.
    let set_aside = conversation.out_of_scope.iter().flat_map(|it| it.scope.split(' '));
    let mut dependencies = Dependencies::at(&project.root, &Vec::from_iter(from_root(&project, &folder)));
    for PackageVersions { ecosystem, name, .. } in given.chain(set_aside).filter_map(|text| text.parse().ok()) {
        let package = format!("{}:{name}", ecosystem.prefix());
        versions.entry(package).or_insert_with(|| dependencies.versions(ecosystem, &name));
    }
    versions
}

pub(super) fn text(versions: &Versions) -> String {
    let mut rows = Vec::new();
    for (package, found) in versions {
        if found.is_empty() {
            rows.push(vec![package.clone(), "not found".to_owned()]);
        }
        for VersionInUse { folder, version, source } in found {
            rows.push(vec![package.clone(), one_line(version), format!("for {}", one_line(folder)), one_line(source)]);
        }
    }
    let mut text = table(rows);
    if versions.values().any(|found| found.iter().map(|it| &it.version).collect::<BTreeSet<_>>().len() > 1) {
        text.push_str("\nIf a step may run with several versions, a lesson must hold for all of them.");
    }
    text
}
