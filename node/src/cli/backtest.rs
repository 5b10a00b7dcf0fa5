//! `folklore backtest`: measure what memory gains on a table of past cases.

mod args;
mod progress;
mod text;

use folklore_api::{ApiError, ApiResult, ErrorCode};
use folklore_os::process;
use tokio_util::sync::CancellationToken;

pub(super) use self::args::BacktestArgs;
use self::progress::Progress;
use super::{Context, EXIT_SKIPPED, prompt};
use crate::backtest::{Backtest, Models, Report};

pub(super) async fn run(args: BacktestArgs, context: &mut Context) -> ApiResult<u8> {
    let options = args.options()?;
    let models = options.models.clone();
    let backtest = Backtest::open(options, &mut Progress::new(context))?;
    let result = confirm_and_run(&backtest, models.as_ref(), args.yes, context).await;
    if let Err(error) = backtest.close().await {
        context.out.note(&format!("folklore: warning: the private site is still stopping: {error}"));
    }
    let report = result?;
    context.show_own(&report, |report| text::report(report, &args.site_command(models.as_ref())))?;
    if report.writer_error.is_some() {
        return Ok(ErrorCode::Failed.exit_code());
    }
    Ok(if report.cases.paired < report.cases.test { EXIT_SKIPPED } else { 0 })
}

async fn confirm_and_run(
    backtest: &Backtest,
    models: Option<&Models>,
    yes: bool,
    context: &mut Context,
) -> ApiResult<Report> {
    let plan = backtest.plan(&mut Progress::new(context)).await?;
    let Some((plan, models)) = plan.zip(models) else {
        return backtest.run(&mut Progress::new(context)).await;
    };
    context.out.note(&text::plan(&plan, models));
    let asks = !yes && prompt::is_interactive(context) && plan.writer.calls + plan.agent.calls > 0;
    if asks && !prompt::confirm(context, "Make these calls?")? {
        return Err(prompt::declined(context, "the backtest was not started"));
    }
    // Until here, Ctrl-C simply ends this process. From here on, it must also end the graders.
    let interrupted = CancellationToken::new();
    let interrupt = interrupted.clone();
    process::on_stop_request(move || {
        if interrupt.is_cancelled() {
            std::process::exit(1);
        }
        interrupt.cancel();
    })
    .map_err(|error| ApiError::failed(format!("cannot listen for signals: {error}")))?;
    let ended = interrupted.run_until_cancelled(backtest.run(&mut Progress::new(context))).await;
    ended.unwrap_or_else(|| {
        let dir = backtest.dir().display();
        Err(ApiError::failed(format!("interrupted. The same command resumes with the answers that are saved in {dir}")))
    })
}
