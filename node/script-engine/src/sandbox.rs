//! The inside of a script's process.

mod errors;
mod json;
mod urls;

use std::{
    io,
    mem::ManuallyDrop,
    process::{self, ExitCode},
};

use rquickjs::{
    CatchResultExt, Context, Ctx, Function, Object, Runtime,
    context::{
        EvalOptions,
        intrinsic::{Date, Eval, Json, MapSet, Promise, Proxy, RegExp, RegExpCompiler, TypedArrays, WeakRef},
    },
};

use self::errors::{SCRIPT_FILE, bounded, describe};
use crate::{
    MAX_MEMORY_BYTES, MAX_OUTPUT_BYTES, MAX_ROUND_TIME,
    messages::{self, Program, Report, Routine},
    stop::{Limit, ScriptError, StopReason},
    watchdog::Watchdog,
};

const MAX_STACK_BYTES: usize = 512 << 10;

/// No promise is ever awaited. The type is there so that the driver can refuse one in plain words.
type Intrinsics = (Date, Eval, RegExpCompiler, RegExp, Json, Proxy, MapSet, Promise, TypedArrays, WeakRef);

/// Runs the one script that an [`Engine`](crate::Engine) sends to the standard input.
pub fn serve() -> ExitCode {
    let ending = Watchdog::start(end_overdue).map_err(failed).and_then(|watchdog| run(&watchdog));
    report(&ending.map_or_else(Report::Stopped, Report::Returned));
    ExitCode::SUCCESS
}

/// Ends the process when a round is overdue. QuickJS's own interrupt would miss a slow built-in function.
fn end_overdue() {
    report(&Report::Stopped(Limit::Time.into()));
    process::exit(0);
}

fn report(report: &Report) {
    if messages::send(&mut io::stdout().lock(), report).is_err() {
        // The parent has gone.
        process::exit(1);
    }
}

fn failed(error: impl ToString) -> StopReason {
    StopReason::Error(ScriptError::new(error.to_string()))
}

/// Waits for the parent's next message, and starts the clock of a round.
fn receive<T: serde::de::DeserializeOwned>(watchdog: &Watchdog) -> Result<T, StopReason> {
    watchdog.disarm();
    let message = messages::receive(&mut io::stdin().lock(), MAX_MEMORY_BYTES).map_err(failed)?;
    watchdog.arm(MAX_ROUND_TIME);
    Ok(message)
}

/// Gives what the script has returned.
fn run(watchdog: &Watchdog) -> Result<Option<String>, StopReason> {
    // The process ends with the script, so freeing its heap would only delay the last report.
    let runtime = ManuallyDrop::new(Runtime::new().map_err(failed)?);
    runtime.set_memory_limit(MAX_MEMORY_BYTES);
    runtime.set_max_stack_size(MAX_STACK_BYTES);
    let context = Context::custom::<Intrinsics>(&runtime).map(ManuallyDrop::new).map_err(failed)?;
    context.with(|ctx| {
        let driver = load_driver(&ctx).catch(&ctx).map_err(failed)?;
        let program: Program = receive(watchdog)?;
        for (position, routine) in program.routines.iter().enumerate() {
            define(&ctx, &driver, position, routine).catch(&ctx).map_err(|error| {
                let error = describe(error, &program);
                let message = format!("{} does not load: {}", routine.call_name, error.message);
                StopReason::Error(ScriptError { message, ..error })
            })?;
        }
        let threw = |error| StopReason::Error(describe(error, &program));
        start(&ctx, &driver, &program.code).catch(&ctx).map_err(threw)?;

        let mut results = Vec::new();
        loop {
            let (is_done, text) = step(&driver, results).catch(&ctx).map_err(threw)?;
            if let Some(text) = text.as_ref().filter(|text| text.len() > MAX_OUTPUT_BYTES) {
                return Err(Limit::OutputBytes(text.len()).into());
            }
            results = match text {
                _ if is_done => return Ok(text),
                None => return Err(StopReason::MalformedCalls),
                // A script may map an empty list to calls. That is no round, so its time runs on.
                Some(json) if json == "[]" => Vec::new(),
                Some(json) => {
                    report(&Report::Yielded(json));
                    receive(watchdog)?
                }
            };
        }
    })
}

/// Evaluates the source of a function. An error's stack has `file` for the lines of this source.
fn compile<'js>(ctx: &Ctx<'js>, file: &str, source: &str) -> rquickjs::Result<Function<'js>> {
    let mut options = EvalOptions::default();
    options.strict = false;
    options.filename = Some(file.to_owned());
    ctx.eval_with_options(source, options)
}

/// Sets up the globals, and returns the functions of `driver.js`.
fn load_driver<'js>(ctx: &Ctx<'js>) -> rquickjs::Result<Object<'js>> {
    compile(ctx, "globals.js", include_str!("sandbox/globals.js"))?.call::<_, ()>(())?;
    compile(ctx, "urls.js", include_str!("sandbox/urls.js"))?.call::<_, ()>((urls::functions(ctx)?,))?;
    let encoder: Object = compile(ctx, "json.js", include_str!("sandbox/json.js"))?.call((json::functions(ctx)?,))?;

    let began = |position, inputs| report(&Report::RoutineBegan(position, inputs));
    let returned = |position| report(&Report::RoutineReturned(position));
    let threw = |position, error| report(&Report::RoutineThrew(position, bounded(error)));
    let warned = |position, text| report(&Report::RoutineWarned(position, bounded(text)));
    let reports = Object::new(ctx.clone())?;
    reports.set("began", Function::new(ctx.clone(), began)?)?;
    reports.set("returned", Function::new(ctx.clone(), returned)?)?;
    reports.set("threw", Function::new(ctx.clone(), threw)?)?;
    reports.set("warned", Function::new(ctx.clone(), warned)?)?;
    compile(ctx, "driver.js", include_str!("sandbox/driver.js"))?.call((reports, encoder))
}

fn define<'js>(ctx: &Ctx<'js>, driver: &Object<'js>, position: usize, routine: &Routine) -> rquickjs::Result<()> {
    let Routine { call_name, name, code } = routine;
    // The inner function lets the code declare a `warn` of its own.
    let load = compile(ctx, call_name, &format!("(warn) => (() => {{\n{code}\n;return {name};}})()"))?;
    driver.get::<_, Function>("define")?.call((position, call_name.as_str(), name.as_str(), load))
}

fn start<'js>(ctx: &Ctx<'js>, driver: &Object<'js>, code: &str) -> rquickjs::Result<()> {
    let script = compile(ctx, SCRIPT_FILE, &format!("(function* () {{\n{code}\n}})"))?;
    driver.get::<_, Function>("start")?.call((script,))
}

/// Runs the script to its next `yield` or its end. Returns whether it has ended, and its value as text.
fn step(driver: &Object<'_>, results: Vec<String>) -> rquickjs::Result<(bool, Option<String>)> {
    let step: Object = driver.get::<_, Function>("next")?.call((results,))?;
    Ok((step.get("done")?, step.get("text")?))
}
