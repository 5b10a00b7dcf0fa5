//! The line `place:` of a rule's file: `host NAME`, `tools NAME, NAME`, or `agent`.

use folklore_api::{ApiError, ApiResult, RuleFile};
use folklore_formats::brief;
use folklore_protocol::Lesson;
use folklore_scope::{Host, Place};

use super::{matching::Rules, text::place_line};

const AGENT: &str = "agent";

impl Rules<'_> {
    /// The place that a file names, if it names one.
    pub fn place_in(&self, file: &RuleFile) -> ApiResult<Option<Place>> {
        let Some(stated) = file.place.as_deref().map(str::trim) else { return Ok(None) };
        let place = match stated.split_once(' ') {
            None if stated == AGENT => Place::Agent,
            Some(("host", name)) => self.host_named(name.trim())?,
            Some(("tool" | "tools", names)) => self.tools_named(names)?,
            _ => {
                return Err(ApiError::bad_request(format!(
                    "'{}' is not a scope: give 'host NAME', 'tools NAME, NAME' or '{AGENT}'",
                    brief(stated)
                )));
            }
        };
        Ok(Some(place))
    }

    /// Whether a file of this version leaves it at its place, as one that names none does.
    pub fn keeps_place(&self, file: &RuleFile, lesson: &Lesson) -> bool {
        file.place == place_line(lesson)
            || self.place_in(file).is_ok_and(|place| place.is_none_or(|it| it.is_like(&Place::of(&lesson.tags))))
    }

    /// A host stays hidden if the project's parts hide it.
    fn host_named(&self, name: &str) -> ApiResult<Place> {
        let Some(host) = Host::parse(name) else {
            let unknown = || ApiError::bad_request(format!("'{}' is no host: give its name or a URL", brief(name)));
            return self.places.by_line.get(&format!("host {name}")).cloned().ok_or_else(unknown);
        };
        let key = self.lessons.ingest.library().host_key(&self.bank.id);
        let hidden = key.map(|key| Place::Host(key.hide(&host.digest())));
        let hidden = hidden.filter(|hidden| host.must_be_hidden() || self.places.all.contains(hidden));
        Ok(hidden.unwrap_or(Place::Host(host)))
    }

    /// Only a run shows a tool's definition, so the place must be known from another part.
    fn tools_named(&self, names: &str) -> ApiResult<Place> {
        let mut wanted = Vec::from_iter(names.split(',').map(str::trim));
        wanted.sort_unstable();
        self.places.by_line.get(&format!("tools {}", wanted.join(", "))).cloned().ok_or_else(|| {
            ApiError::bad_request(format!(
                "no playbook entry of this project has belonged to the tools '{}', so their definitions are unknown: \
                 copy another file's line 'place:', or delete the line to give the entry to its agent",
                brief(names)
            ))
        })
    }
}
