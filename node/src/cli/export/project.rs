//! Finds the project that `export --project` means: a folder's, or one that a gateway knows by name.

use std::path::Path;

use folklore_api::{ApiError, ApiResult, LessonPage, LessonQuery};
use folklore_client::typed;
use folklore_formats::brief;
use folklore_sharing::cannot;
use folklore_workspace::{Project, project};

use crate::cli::{Context, input};

pub(super) enum Selected {
    /// The project in a folder. Its export also has the lessons that belong to no project.
    Folder(Project),
    Named(String),
}

impl Selected {
    pub fn tag(&self) -> String {
        match self {
            Self::Folder(project) => project.tag(),
            Self::Named(name) => project::tag(name),
        }
    }
}

/// `among` selects the lessons or examples whose projects count.
pub(super) async fn select(text: &Path, among: LessonQuery, context: &mut Context) -> ApiResult<Selected> {
    let folder = folklore_os::dirs::canonicalize(text).map(|dir| Project::of(&dir));
    let Some(name) = text.to_str().filter(|name| !text.is_absolute() && !name.starts_with('.')) else {
        return folder.map(Selected::Folder).map_err(cannot("find the project"));
    };
    let name = input::project(name)?.name;
    let stored_name = project::name_in(&project::tag(&name)).to_owned();
    let query = LessonQuery { project: Some(name.clone()), limit: 1, ..among };
    let page = fetch(&query, context).await?;
    let is_known = page.projects.contains(&stored_name);
    match folder {
        // A project of exactly this name is meant, even if a folder of another project has the name too.
        Ok(folder) if text.is_dir() && (!is_known || folder.tag() == project::tag(&name)) => {
            return Ok(Selected::Folder(folder));
        }
        _ if is_known => return Ok(Selected::Named(name)),
        _ => {}
    }
    let part = name.to_lowercase();
    let similar: Vec<String> = page.projects.into_iter().filter(|known| known.contains(&part)).collect();
    match &similar[..] {
        // Its lessons have a former name.
        [] if page.total > 0 => Ok(Selected::Named(name)),
        [] => {
            let all = fetch(&LessonQuery { project: None, ..query }, context).await?.projects;
            let known = if all.is_empty() { "none".to_owned() } else { all.join(", ") };
            let message = format!("'{}' is no folder, and no project with lessons; projects: {known}", brief(&name));
            Err(ApiError::not_found(message))
        }
        [only] => {
            context.out.note(&format!("exporting the project {only}"));
            Ok(Selected::Named(only.clone()))
        }
        several => {
            let message = format!("'{}' matches several projects; name one of {}", brief(&name), several.join(", "));
            Err(ApiError::bad_request(message))
        }
    }
}

pub(super) async fn fetch(query: &LessonQuery, context: &Context) -> ApiResult<LessonPage> {
    typed(&context.client()?.post("lessons", query).await?)
}
