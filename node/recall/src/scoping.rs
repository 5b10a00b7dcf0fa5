//! Applies lessons' scopes to an audience: its system, its team, its packages, its tools and its files.

use std::collections::BTreeSet;

use folklore_api::SetAsideReason;
use folklore_fixes::{lesson_text::leading_code, tags::Tags};
use folklore_protocol::Lesson;
use folklore_scope::{
    Place, Scope, TEAM_TAG, environment::environment_of, exception_tag, exception_tags, os_of, package_of,
};
use folklore_store::{lesson_class::Classified, sameness::identity};

use super::{
    Candidate, Eligibility, Seen,
    extracted_fix::ExtractedFix,
    kind_of_work::{Fit, tagged_tools, tool_tags, work_tags},
    rules::is_in_other_playbook,
};

/// The exceptions that come with one lesson.
const MAX_EXCEPTIONS: usize = 4;

impl Eligibility<'_> {
    /// Why a lesson does not hold for the audience: it is for another system or team, or an exception replaces it here.
    pub(crate) fn scope_obstacle(&self, lesson: &Lesson) -> Option<(SetAsideReason, String)> {
        if let Some(detail) = self.other_scope(lesson).or_else(|| self.other_place(lesson)) {
            return Some((SetAsideReason::OutOfScope, detail));
        }
        // An exception to an earlier version must not hide the correction, which its author never saw.
        let exception = self
            .exceptions_tagged(&exception_tag(&lesson.id()))
            .into_iter()
            .find(|it| self.is_within(&Scope::of(&it.lesson)))?;
        Some((SetAsideReason::Replaced, exception.lesson.id().to_string()))
    }

    /// The lessons that replace `lesson`, or an earlier version, within their own scopes. They always come with it.
    pub(crate) fn exceptions(&self, lesson: &Lesson) -> Vec<Candidate> {
        let mut ids = BTreeSet::new();
        let found = exception_tags(lesson).into_iter().flat_map(|tag| self.exceptions_tagged(&tag));
        found.filter(|it| ids.insert(it.lesson.id())).take(MAX_EXCEPTIONS).collect()
    }

    fn exceptions_tagged(&self, tag: &str) -> Vec<Candidate> {
        let mut found = self.tagged(&[tag]);
        found.retain(|Candidate { lesson, .. }| {
            let is_in_scope = !self.is_foreign(lesson) && self.other_scope(lesson).is_none();
            let is_current = self.expired_on(lesson).is_none() && self.overriding(&lesson.id()).is_none();
            is_in_scope && is_current && !self.is_held(lesson) && self.routine_obstacle(lesson).is_none()
        });
        found
    }

    /// False for a lesson about another agent's tools or kind of work.
    pub(crate) fn is_for_agent(&self, lesson: &Lesson) -> bool {
        self.has_tool_of(lesson) && self.fit(lesson) != Fit::Other
    }

    /// Agents of different kinds may share tools, and then the lessons about those. Where no prompt or tool was ever
    /// sent, a project stands for one kind of work.
    pub(crate) fn fit(&self, lesson: &Lesson) -> Fit {
        let named = tagged_tools(&lesson.tags);
        let is_untagged = self.audience.work.is_empty() && work_tags(&lesson.tags).next().is_none();
        match Fit::of(&self.audience.work, &lesson.tags) {
            Fit::Other if !named.is_empty() && named.iter().all(|name| self.has_tool(name)) => Fit::Unknown,
            Fit::Unknown if is_untagged && self.is_of_project(lesson) => Fit::Same,
            fit => fit,
        }
    }

    fn has_tool(&self, name: &str) -> bool {
        self.audience.tools.iter().any(|tool| tool == name)
    }

    /// False for a lesson that is only about tools or programs that the agent cannot call.
    pub(crate) fn has_tool_of(&self, lesson: &Lesson) -> bool {
        if self.audience.tools.is_empty() {
            return true;
        }
        if !lesson.class().is_fix() {
            let named = tagged_tools(&lesson.tags);
            // A playbook's part may name more tools than it has tags for.
            let names_own_tool =
                || lesson.class().is_playbook_part() && !tool_tags(&lesson.content, self.audience.tools).is_empty();
            return named.is_empty() || named.iter().any(|name| self.has_tool(name)) || names_own_tool();
        }
        let program = leading_code(&lesson.applies_when).and_then(|command| command.split(' ').next());
        program.is_none_or(|program| self.has_tool(program)) && self.can_follow(lesson)
    }

    /// False for a fix that says to call a tool which the agent lacks.
    pub(crate) fn can_follow(&self, lesson: &Lesson) -> bool {
        self.audience.tools.is_empty()
            || ExtractedFix::of(lesson).is_none_or(|fix| fix.called_tools().iter().all(|tool| self.has_tool(tool)))
    }

    /// The environment, system or team that a lesson is for, if that is known not to be the audience's, or else its
    /// unconfirmed package.
    fn other_scope(&self, lesson: &Lesson) -> Option<String> {
        if let Some(environment) = self.other_environment(lesson) {
            return Some(format!("the environment {environment}"));
        }
        if let (Some(os), Some(own)) = (os_of(lesson), self.audience.os)
            && os != own
        {
            return Some(os.to_string());
        }
        if let (Some(package), Some(used)) = (package_of(lesson), self.audience.packages)
            && !used.iter().any(|it| it == package)
            && self.audience.seen.get(&identity(lesson)) != Some(&Seen::Injected)
        {
            self.unconfirmed.borrow_mut().insert(package.to_owned());
            return Some(format!("projects that use {package}"));
        }
        if let Some(packages) = self.unconfirmed_for_bank(lesson) {
            let detail = format!("projects that use {}", packages.join(" or "));
            self.unconfirmed.borrow_mut().extend(packages);
            return Some(detail);
        }
        let place = Place::of(&lesson.tags);
        if place.is_projects_own() && self.is_foreign(lesson) {
            return Some(format!("{place} in another project"));
        }
        (lesson.tags.has(TEAM_TAG) && self.is_foreign(lesson)).then(|| "another team's repositories".to_owned())
    }

    /// What a playbook's part belongs to, if no search may bring it to the audience. A pin overrules this.
    fn other_place(&self, lesson: &Lesson) -> Option<String> {
        let audience = &self.audience;
        if audience.is_explicit {
            return None;
        }
        match Place::of(&lesson.tags) {
            Place::Agent => is_in_other_playbook(lesson, &audience.work).then(|| "another agent".to_owned()),
            place => audience.gets_places.then(|| place.to_string()),
        }
    }

    /// The environment that a lesson is for, unless that is the shared one or the audience's.
    pub(crate) fn other_environment<'l>(&self, lesson: &'l Lesson) -> Option<&'l str> {
        let environment = environment_of(&lesson.tags)?;
        (!self.spans_environments && self.audience.environment() != Some(environment)).then_some(environment)
    }

    /// The packages for which a lesson's banks are followed, if the project is not known to use any of them.
    fn unconfirmed_for_bank(&self, lesson: &Lesson) -> Option<Vec<String>> {
        let used = self.audience.packages?;
        let index = &self.library.package_banks;
        if !index.limits_any_bank() || self.audience.seen.get(&identity(lesson)) == Some(&Seen::Injected) {
            return None;
        }
        let mut packages = Vec::new();
        for bank in self.readable_banks().filter(|bank| self.library.catalogue.teaches(bank, &lesson.id())) {
            if self.own.contains(bank) {
                return None;
            }
            packages.extend(index.followed_for(bank)?);
        }
        let is_used = |package: &String| used.iter().any(|it| it.split(' ').next() == Some(package.as_str()));
        if packages.is_empty() || packages.iter().any(is_used) { None } else { Some(packages) }
    }

    /// Whether the audience is known to work on the system and the paths of `scope`, and on no others.
    fn is_within(&self, scope: &Scope) -> bool {
        let files = self.audience.files;
        let is_inside = |file: &String| scope.paths.iter().any(|path| path.matches(&Vec::from_iter(file.split('/'))));
        let is_in_paths = scope.paths.is_empty() || (!files.is_empty() && files.iter().all(is_inside));
        // An exception for a package that the audience has not confirmed is not found at all.
        let uses_package = scope.package.is_none() || self.audience.packages.is_some();
        is_in_paths && uses_package && (scope.os.is_none() || scope.os == self.audience.os)
    }
}
