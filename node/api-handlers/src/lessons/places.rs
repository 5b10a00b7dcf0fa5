//! The tools and hosts that have parts of a playbook. Their parts reach every project of a bank.

use std::collections::BTreeMap;

use folklore_api::{self as api, ApiResult, OtherBanks};
use folklore_event_handlers::NextConversation;
use folklore_ingest::WaitingLesson;
use folklore_protocol::{Lesson, LessonId};
use folklore_recall::{AgentSetup, Audience};
use folklore_scope::{Place, environment::environment_of};

use super::{
    place_label::place_label,
    playbooks::{PlaybookReader, left_out, projects_of, waiting_lines},
};

/// The newest parts that are read.
const MAX_PLACED_PARTS: usize = 10_000;

#[derive(Default)]
pub(super) struct Places<'a> {
    by_place: BTreeMap<Place, Parts<'a>>,
    /// Whether older parts were left unread.
    pub is_partial: bool,
}

#[derive(Default)]
struct Parts<'a> {
    own: Vec<Lesson>,
    /// Those of followed public banks that agents may get.
    followed: Vec<Lesson>,
    waiting: Vec<&'a WaitingLesson>,
}

impl Parts<'_> {
    fn stored(&self) -> impl Iterator<Item = &Lesson> {
        self.own.iter().chain(&self.followed)
    }
}

impl PlaybookReader<'_> {
    /// The places of the current ones among the lessons `placed`, in production and in the project's environment.
    pub fn places(&self, placed: &[LessonId]) -> ApiResult<Places<'_>> {
        let catalogue = &self.lessons.banks.catalogue;
        let others = if self.lessons.banks.view.bank.is_some() { OtherBanks::None } else { OtherBanks::Followed };
        let audience = Audience::new(Some(self.bank), others).of_any_project_in(self.environment());
        let eligibility = self.lessons.teacher.eligibility(audience).with_all_routines();
        let is_in_reach = |tags: &[String]| environment_of(tags).is_none_or(|it| Some(it) == self.environment());
        let mut places = Places::default();
        let mut read = 0;
        for id in placed.iter().rev() {
            let is_own = catalogue.teaches(&self.shards.holding(catalogue, id), id);
            if !is_own && !eligibility.allows(id) {
                continue;
            }
            if read == MAX_PLACED_PARTS {
                places.is_partial = true;
                break;
            }
            read += 1;
            let Some(part) = catalogue.lesson(id)?.filter(|it| is_in_reach(&it.tags)) else { continue };
            let parts = places.by_place.entry(Place::of(&part.tags)).or_default();
            if is_own {
                parts.own.push(part);
            } else {
                parts.followed.push(part);
            }
        }
        for lines in self.waiting.iter().filter(|it| is_in_reach(projects_of(it))) {
            let place = Place::of(&lines.fields.tags);
            if place != Place::Agent {
                places.by_place.entry(place).or_default().waiting.push(lines);
            }
        }
        Ok(places)
    }

    /// The tools and then the hosts, each in the order of their names.
    pub fn summaries(&self, places: &Places<'_>) -> Vec<api::PlaceSummary> {
        let summary = |(place, parts): (&Place, &Parts<'_>)| {
            Some(api::PlaceSummary {
                place: place_label(place)?,
                parts: parts.stored().count(),
                chars: parts.stored().map(|it| it.content.chars().count()).sum(),
                followed_parts: parts.followed.len(),
                environment_parts: parts.stored().filter(|it| environment_of(&it.tags).is_some()).count(),
                waiting: parts.waiting.len(),
                room: self.room(place, parts.own.iter()),
            })
        };
        places.by_place.iter().filter_map(summary).collect()
    }

    /// What a run gets at the place with this id. `None` if it has no parts.
    pub fn parts_of(&self, places: &Places<'_>, id: &str) -> ApiResult<Option<api::PlaceParts>> {
        let Some((place, parts)) = places.find(id) else { return Ok(None) };
        let setup = AgentSetup { bank: Some(self.bank.to_string()), ..AgentSetup::default() };
        let given = self.given(&NextConversation::of_agent(self.project, setup), |advisor| match place {
            Place::Host(host) => advisor.at_hosts(std::slice::from_ref(host)),
            // A stored hash gives no tools to offer, so their parts are asked for by id.
            Place::Tools(_) | Place::Agent => {
                let mut ids = Vec::from_iter(parts.stored().map(Lesson::id));
                ids.sort();
                Some(advisor.parts_among(ids))
            }
        })?;
        Ok(Some(api::PlaceParts {
            id: id.to_owned(),
            sections: given.iter().map(|it| self.section(it)).collect(),
            left_out: left_out(parts.own.iter(), &given),
            waiting: parts.waiting.iter().map(|it| waiting_lines(it)).collect(),
        }))
    }
}

impl Places<'_> {
    /// The bank's own parts of the place with this id.
    pub fn own_parts(&self, id: &str) -> Vec<LessonId> {
        self.find(id).map(|(_, parts)| parts.own.iter().map(Lesson::id).collect()).unwrap_or_default()
    }

    fn find(&self, id: &str) -> Option<(&Place, &Parts<'_>)> {
        self.by_place.iter().find(|(place, _)| place_label(place).is_some_and(|it| it.id == id))
    }
}
