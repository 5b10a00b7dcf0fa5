//! The inside of a script's process.

use std::{
    io,
    mem::ManuallyDrop,
    process::{self, ExitCode},
};

use rquickjs::{
    CatchResultExt, CaughtError, Coerced, Context, Ctx, Function, Object, Runtime,
    context::intrinsic::{Eval, Json, MapSet, Promise, RegExp, RegExpCompiler, TypedArrays},
};

use crate::{
    MAX_MEMORY_BYTES, MAX_OUTPUT_BYTES, MAX_ROUND_TIME,
    messages::{self, Program, Report},
    watchdog::Watchdog,
};

const MAX_STACK_BYTES: usize = 512 << 10;
const MAX_ERROR_BYTES: usize = 4_000;

/// Runs the one script that an [`Engine`](crate::Engine) sends to the standard input.
pub fn serve() -> ExitCode {
    let ending = Watchdog::start(end_overdue).map_err(|error| error.to_string()).and_then(|watchdog| run(&watchdog));
    report(&ending.unwrap_or_else(|reason| Report::Failed(bounded(reason))));
    ExitCode::SUCCESS
}

/// Ends the process when a round is overdue. QuickJS's own interrupt would miss a slow built-in function.
fn end_overdue() {
    report(&Report::Failed(format!("it computed for more than {} s without a call", MAX_ROUND_TIME.as_secs())));
    process::exit(0);
}

fn report(report: &Report) {
    if messages::send(&mut io::stdout().lock(), report).is_err() {
        // The parent has gone.
        process::exit(1);
    }
}

fn bounded(mut error: String) -> String {
    error.truncate(error.floor_char_boundary(MAX_ERROR_BYTES));
    error
}

/// Waits for the parent's next message, and starts the clock of a round.
fn receive<T: serde::de::DeserializeOwned>(watchdog: &Watchdog) -> Result<T, String> {
    watchdog.disarm();
    let message = messages::receive(&mut io::stdin().lock(), MAX_MEMORY_BYTES).map_err(|error| error.to_string())?;
    watchdog.arm(MAX_ROUND_TIME);
    Ok(message)
}

fn run(watchdog: &Watchdog) -> Result<Report, String> {
    // The process ends with the script, so freeing its heap would only delay the last report.
    let runtime = ManuallyDrop::new(Runtime::new().map_err(|error| error.to_string())?);
    runtime.set_memory_limit(MAX_MEMORY_BYTES);
    runtime.set_max_stack_size(MAX_STACK_BYTES);
    // No promise is ever awaited. The type is there so that the prelude can refuse one in plain words.
    let context = Context::custom::<(Eval, RegExpCompiler, RegExp, Json, MapSet, Promise, TypedArrays)>(&runtime)
        .map(ManuallyDrop::new)
        .map_err(|error| error.to_string())?;
    context.with(|ctx| {
        let driver = load_prelude(&ctx).catch(&ctx).map_err(describe)?;
        let program: Program = receive(watchdog)?;
        for (position, routine) in program.routines.into_iter().enumerate() {
            let arguments = (position, routine.call_name.as_str(), routine.name, routine.code);
            let defined = driver.get::<_, Function>("define").and_then(|define| define.call::<_, ()>(arguments));
            defined.catch(&ctx).map_err(|error| format!("{} does not load: {}", routine.call_name, describe(error)))?;
        }
        let started = driver.get::<_, Function>("start").and_then(|start| start.call::<_, ()>((program.code,)));
        started.catch(&ctx).map_err(describe)?;

        let mut results = Vec::new();
        loop {
            let (is_done, text) = step(&driver, results).catch(&ctx).map_err(describe)?;
            if text.len() > MAX_OUTPUT_BYTES {
                return Err(format!("its output has {} bytes, and the limit is {MAX_OUTPUT_BYTES}", text.len()));
            }
            if is_done {
                return Ok(Report::Returned(text));
            }
            // A script may map an empty list to calls. That is no round, so its time runs on.
            results = if text == "[]" {
                Vec::new()
            } else {
                report(&Report::Yielded(text));
                receive(watchdog)?
            };
        }
    })
}

fn load_prelude<'js>(ctx: &Ctx<'js>) -> rquickjs::Result<Object<'js>> {
    let began = Function::new(ctx.clone(), |position| report(&Report::RoutineBegan(position)))?;
    let returned = Function::new(ctx.clone(), |position| report(&Report::RoutineReturned(position)))?;
    let threw = Function::new(ctx.clone(), |position, error| report(&Report::RoutineThrew(position, bounded(error))))?;
    let warned = Function::new(ctx.clone(), |position, text| report(&Report::RoutineWarned(position, bounded(text))))?;
    ctx.eval::<Function, _>(include_str!("prelude.js"))?.call((began, returned, threw, warned))
}

/// Runs the script to its next `yield` or its end. Returns whether it has ended, and its value as text.
fn step(driver: &Object<'_>, results: Vec<String>) -> rquickjs::Result<(bool, String)> {
    let step: Object = driver.get::<_, Function>("next")?.call((results,))?;
    Ok((step.get("done")?, step.get("text")?))
}

fn describe(error: CaughtError<'_>) -> String {
    let thrown = match error {
        CaughtError::Error(error) => return error.to_string(),
        CaughtError::Exception(exception) => exception.into_value(),
        // QuickJS throws null if it has no memory left for an error.
        CaughtError::Value(value) if value.is_null() => return "InternalError: out of memory".into(),
        CaughtError::Value(value) => value,
    };
    thrown.get::<Coerced<String>>().map_or_else(|_| "it threw a value that is no text".into(), |text| text.0)
}
