//! Finds the project that a stdio client works in. Several clients start their servers in the home folder or in `/`.

#![allow(deprecated, reason = "MCP 2026-07-28 deprecates roots, but has no other way to ask for a client's folders")]

use std::{env, path::PathBuf, time::Duration};

use folklore_config::team_bank;
use folklore_os::dirs;
use folklore_workspace::{PROJECT_VARIABLES, Project, TeamFile};
use parking_lot::Mutex;
use reqwest::Url;
use rmcp::{
    RoleServer,
    model::{InputRequest, InputRequiredResult, InputResponses, ListRootsRequest, ListRootsResult, ProtocolVersion},
    service::RequestContext,
};

const ROOTS_TIMEOUT: Duration = Duration::from_secs(3);
const ROOTS_INPUT: &str = "roots";
/// Cursor's open folders, separated by commas.
const FOLDER_LIST_VARIABLE: &str = "WORKSPACE_FOLDER_PATHS";

pub struct Workspace {
    /// The folder that the user configured.
    configured: Option<PathBuf>,
    /// The local home, which may have joined a project's team.
    home: Option<PathBuf>,
    /// The client's latest answer, which stands in when it fails to give one.
    roots: Mutex<Vec<PathBuf>>,
}

/// Where a request comes from.
#[derive(Default)]
pub(super) struct Location {
    pub project: Option<Project>,
    /// Whether any of the client's folders has opted out.
    pub opted_out: bool,
}

impl Workspace {
    pub fn new(configured: Option<PathBuf>, home: Option<PathBuf>) -> Self {
        Self { configured, home, roots: Mutex::default() }
    }

    /// Overrides the server's own bank, as it does the hooks'.
    pub(super) fn team_bank(&self, project: &Project) -> Option<String> {
        team_bank(self.home.as_ref()?, project).map(|id| TeamFile::id_of(&id).to_owned())
    }

    /// Asks for the roots on every request, because the user may have opened another folder.
    ///
    /// From protocol 2026-07-28 a server cannot send requests. The caller then returns the error value to the client,
    /// which repeats its request with `responses`.
    pub(super) async fn locate(
        &self,
        context: &RequestContext<RoleServer>,
        responses: Option<&InputResponses>,
    ) -> Result<Location, Box<InputRequiredResult>> {
        let is_stateless =
            context.protocol_version().is_some_and(|it| it.as_str() >= ProtocolVersion::V_2026_07_28.as_str());
        let answer: Option<ListRootsResult> = match responses {
            _ if context.client_capabilities().is_none_or(|client| client.roots.is_none()) => None,
            Some(responses) => responses.get(ROOTS_INPUT).and_then(|it| serde_json::from_value(it.clone()).ok()),
            None if is_stateless => {
                let request = (ROOTS_INPUT.to_owned(), InputRequest::ListRoots(ListRootsRequest::default()));
                return Err(Box::new(InputRequiredResult::from_input_requests([request].into())));
            }
            None => tokio::time::timeout(ROOTS_TIMEOUT, context.peer.list_roots()).await.ok().and_then(Result::ok),
        };
        let mut roots = self.roots.lock();
        if let Some(answer) = answer {
            *roots = answer.roots.iter().filter_map(|root| folder_of(&root.uri)).collect();
        }
        let location = locate(self.configured.iter().chain(roots.iter()).cloned().chain(variable_folders()));
        if let (Some(home), Some(project)) = (&self.home, location.project.as_ref().filter(|_| !location.opted_out)) {
            folklore_workspace::ProjectHistory::new(home).observe(project).inspect(|notice| tracing::warn!("{notice}"));
        }
        Ok(location)
    }
}

/// The project is that of the first named folder, or else of the working directory if that can be one.
fn locate(named: impl Iterator<Item = PathBuf>) -> Location {
    let named: Vec<Project> = named.map(|folder| Project::of(&folder)).collect();
    let current = env::current_dir().ok().map(|folder| Project::of(&folder));
    let opted_out = named.iter().chain(&current).any(|project| project.opted_out);
    let home = dirs::home().and_then(|home| dirs::canonicalize(home).ok());
    let current = current.filter(|project| project.root.parent().is_some() && Some(&project.root) != home.as_ref());
    Location { project: named.into_iter().next().or(current), opted_out }
}

fn variable_folders() -> Vec<PathBuf> {
    let list = env::var(FOLDER_LIST_VARIABLE).unwrap_or_default();
    let folders = PROJECT_VARIABLES.iter().filter_map(env::var_os).map(PathBuf::from);
    folders.chain(list.split(',').map(PathBuf::from)).filter(|folder| folder.is_absolute()).collect()
}

/// Some clients send a path instead of a `file:` URI.
fn folder_of(uri: &str) -> Option<PathBuf> {
    if uri.starts_with('/') { Some(uri.into()) } else { Url::parse(uri).ok()?.to_file_path().ok() }
}
