//! The command line of `backtest`, and the commands that start a real site with the same choices.

use std::{
    env,
    path::{Path, PathBuf},
};

use clap::Args;
use folklore_api::{ApiError, ApiResult};
use folklore_models::chat::ChatProvider;

use crate::{
    backtest::{Models, Options, wording::quoted},
    cli::{
        fleet::{api_at, apis, checked_key_file, checked_url, model_name},
        input::number,
        table_args::TableArgs,
    },
};

const MAX_TEST_CASES: usize = 100_000;
const MAX_SITES: usize = 100;
const MAX_CONCURRENCY: usize = 64;

#[derive(Debug, Args)]
pub(in crate::cli) struct BacktestArgs {
    /// Tables of past cases with their right answers: CSV, XLSX, JSON or JSON Lines
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    table: TableArgs,
    /// The model that your agent uses [default: none, so that only the first precedent is tested]
    #[arg(long, value_name = "NAME", value_parser = model_name)]
    model: Option<String>,
    /// Base URL of its server [default: the vendor's, for a model of OpenAI, Anthropic or Google]
    #[arg(long, requires = "model", value_name = "URL")]
    upstream: Option<String>,
    /// That server's API [default: the vendor's for a vendor's URL, else openai]
    #[arg(long, requires = "model", value_name = "API", value_parser = apis())]
    model_api: Option<ChatProvider>,
    /// File with that server's key [default: its provider's variable, such as $OPENAI_API_KEY]
    #[arg(long, requires = "model", value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// The model of the same server that writes the rules [default: --model]
    #[arg(long, requires = "model", value_name = "NAME", value_parser = model_name)]
    writer: Option<String>,
    /// How many of the newest cases are the test [default: a fifth, and at most 300]
    #[arg(long, value_name = "N", value_parser = number(1..=MAX_TEST_CASES))]
    test: Option<usize>,
    /// Deal the older cases out to this many sites, and compare isolated sites with their pool. It needs no model
    #[arg(long, value_name = "N", value_parser = number(2..=MAX_SITES))]
    sites: Option<usize>,
    /// A shell command that judges an answer. It reads JSON with 'task', 'answer' and 'expected' from stdin, and exits
    /// with 0 for a pass or 1 for a failure [default: labels, numbers and JSON are compared by value]
    #[arg(long, requires = "model", value_name = "COMMAND")]
    grader: Option<String>,
    /// How many calls are made at once
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = number(1..=MAX_CONCURRENCY))]
    concurrency: usize,
    /// The private folder for the site, the answers and the report [default: one in ~/.cache/folklore-backtests]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Do not ask before the model is called
    #[arg(long, short)]
    pub yes: bool,
}

impl BacktestArgs {
    pub(super) fn options(&self) -> ApiResult<Options> {
        let models = self.model.as_deref().map(|model| self.models(model)).transpose()?;
        Ok(Options {
            files: self.files.clone(),
            mapping: self.table.mapping(),
            system: self.table.system.clone(),
            import_command: self.import_command(models.as_ref()),
            models,
            sites: self.sites,
            test: self.test,
            concurrency: self.concurrency,
            grader: self.grader.clone(),
            dir: self.dir.clone(),
        })
    }

    fn models(&self, model: &str) -> ApiResult<Models> {
        let url = match (&self.upstream, self.model_api) {
            (Some(url), _) => checked_url("--upstream", url)?,
            (None, Some(api)) => api.default_url().to_owned(),
            (None, None) => vendor_url(model)?.to_owned(),
        };
        Ok(Models {
            api: self.model_api.unwrap_or_else(|| api_at(&url)),
            url,
            key_file: self.key_file.as_deref().map(checked_key_file).transpose()?,
            agent: model.to_owned(),
            writer: self.writer.as_deref().unwrap_or(model).to_owned(),
        })
    }

    pub(super) fn site_command(&self, models: Option<&Models>) -> String {
        let mut command = "folklore fleet init".to_owned();
        let Some(models) = models else { return command };
        command += &flag("--upstream", &models.url);
        command += &flag("--model", &models.writer);
        if models.api != api_at(&models.url) {
            command += &flag("--model-api", models.api.as_str());
        }
        if let Some(file) = &self.key_file {
            command += &flag("--key-file", &file.to_string_lossy());
        }
        command
    }

    /// A default system prompt is left out. Rules that were learned with it would count as another agent's.
    fn import_command(&self, models: Option<&Models>) -> String {
        let mut command = "folklore import".to_owned();
        for file in &self.files {
            let is_like_flag = file.as_os_str().as_encoded_bytes().starts_with(b"-");
            let file = if is_like_flag { Path::new(".").join(file) } else { file.clone() };
            command += &format!(" {}", quoted(&file.to_string_lossy()));
        }
        for column in &self.table.input {
            command += &flag("--input", column);
        }
        if let Some(column) = &self.table.expected {
            command += &flag("--expected", column);
        }
        if let Some(column) = &self.table.date {
            command += &flag("--date", column);
        }
        if let Some(file) = &self.table.system {
            command += &flag("--system", &file.to_string_lossy());
        }
        if let Some(models) = models {
            command += &flag("--induce", models.api.as_str());
        }
        command
    }
}

/// A flag and its value, to append to a shell command.
fn flag(name: &str, value: &str) -> String {
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    format!(" {name}{separator}{}", quoted(value))
}

/// Cases go to a vendor only if the model's name is plainly that vendor's, and this shell names no other server.
fn vendor_url(model: &str) -> ApiResult<&'static str> {
    let is_numbered = |prefix: &str| model.strip_prefix(prefix).is_some_and(|it| it.starts_with(char::is_numeric));
    let (api, variable) = if is_numbered("gpt-") || is_numbered("o") {
        (ChatProvider::OpenAi, "OPENAI_BASE_URL")
    } else if model.starts_with("claude-") {
        (ChatProvider::Anthropic, "ANTHROPIC_BASE_URL")
    } else if model.starts_with("gemini-") {
        (ChatProvider::Gemini, "GOOGLE_GEMINI_BASE_URL")
    } else {
        return Err(ApiError::bad_request(format!("name the server of the model {model} with --upstream URL")));
    };
    if env::var_os(variable).is_some_and(|url| !url.is_empty()) {
        // It may name the user's own gateway, which would give the baseline a memory too.
        return Err(ApiError::bad_request(format!(
            "{variable} is set, and may be a proxy or a gateway: name the model's server with --upstream URL, such \
             as {}",
            api.default_url()
        )));
    }
    Ok(api.default_url())
}
