//! Answers `POST /v1/script`.

use folklore_api::{ApiError, ApiResult, OtherBanks, ScriptRequest, ScriptResponse};
use folklore_protocol::Lesson;
use folklore_recall::Audience;
use folklore_scripts::{gate_of, routine::call_names_in};

use super::Services;

impl Services {
    /// Starts a script, or gives it the results of a round.
    pub fn run_script(&self, request: ScriptRequest) -> ApiResult<ScriptResponse> {
        let scripts = &self.ingest.library().scripts;
        let owner = match request.bank.as_deref() {
            Some(name) => Some(self.banks.resolve(Some(name))?.id),
            None => self.banks.view.bank,
        };
        match (request.code, request.script) {
            (Some(code), None) => match self.routines_in(&code, self.script_audience(request.bank.as_deref())?) {
                Ok(routines) => scripts.start(owner, &code, gate_of(&request.tools, &request.tool_choice)?, &routines),
                Err(reason) => scripts.refuse(owner, &reason),
            },
            (None, Some(id)) => scripts.resume(owner, &id, request.round, request.results, request.stop),
            _ => Err(ApiError::bad_request("give `code` to start a script, or `script` to continue one")),
        }
    }

    /// A script has no run, so it may read every bank from which one of its caller's runs can get a routine.
    fn script_audience(&self, bank: Option<&str>) -> ApiResult<Audience<'static>> {
        let bank = self.banks.search_filter(bank)?;
        let other_banks = match (self.banks.view.bank, bank) {
            (Some(_), _) => OtherBanks::None,
            (None, Some(_)) => OtherBanks::Followed,
            (None, None) => OtherBanks::All,
        };
        // Staging may replay a script that production's model wrote, with the call names that production was given.
        let environment = self.banks.view.environment.name();
        let hosts = &self.ingest.library().environment_hosts;
        let called_hosts = environment.map(|name| hosts.of_environment(name)).unwrap_or_default();
        let audience = Audience::new(bank, other_banks).of_any_project_in(environment);
        Ok(Audience { gets_exceptions: true, called_hosts, ..audience })
    }

    /// The routines that `code` names, or why the script must not begin.
    fn routines_in(&self, code: &str, audience: Audience<'_>) -> Result<Vec<Lesson>, String> {
        let names = call_names_in(code);
        let mut routines = Vec::new();
        if names.is_empty() {
            return Ok(routines);
        }
        let eligibility = self.teacher.eligibility(audience);
        for (name, is_called) in names {
            match eligibility.runnable_routine(name) {
                Ok(routine) => routines.push(routine),
                Err(refusal) if is_called => {
                    return Err(format!("{name} cannot run, because {refusal}. Go on without it."));
                }
                Err(_) => {}
            }
        }
        Ok(routines)
    }
}
