//! Lists the questions that feedback has left for the operator, and carries out their answers.

use folklore_api::{self as api, ApiError, ApiResult, ErrorCode, Grade, GradeRequest, MIN_ID_PREFIX, TimeMs};
use folklore_ingest::{Answer, KeptQuestion, WaitingLesson};
use folklore_protocol::Outcome;
use folklore_recall::{ApproveRequest, MistakeId, given_text};
use folklore_workspace::project;

use super::{Grades, Services, waiting::reason};

/// This site's open questions, oldest first. They may quote a customer, so only an approver may see them. Blocks.
pub fn list(services: &Services) -> ApiResult<Vec<api::Question>> {
    let waiting = services.ingest.waiting().all()?;
    let describe = |question: KeptQuestion| api::Question {
        id: question.id(),
        bank: question.bank.to_string(),
        project: project::main_name(&question.tags),
        agent: services.ingest.library().agents.name_of(&question.tags),
        run: question.run_id(),
        asked_ms: TimeMs(question.asked_ms),
        held: held_by(&question, &waiting)
            .into_iter()
            .map(|it| api::HeldChange { id: it.id().to_string(), text: given_text(&it.fields), reason: reason(it) })
            .collect(),
        needs_words: question.needs_words(),
        mistake: question.mistake.map(|id| id.to_string()),
        text: question.text,
    };
    Ok(open(services)?.into_iter().map(describe).collect())
}

/// The mistakes whose fix waits for the answer to one of this site's questions. Blocks.
pub(crate) fn mistakes_with_held_fix(services: &Services) -> ApiResult<Vec<MistakeId>> {
    let questions = open(services)?;
    if questions.is_empty() {
        return Ok(Vec::new());
    }
    let waiting = services.ingest.waiting().all()?;
    Ok(questions.iter().filter(|it| it.holds_any(&waiting)).filter_map(|it| it.mistake).collect())
}

/// The open questions of all banks, without those whose held changes have gone since the writer's last commit. Blocks.
pub(crate) fn all_open(services: &Services) -> ApiResult<Vec<KeptQuestion>> {
    let mut questions = services.lesson_writer.questions.all()?;
    questions.retain(KeptQuestion::is_open);
    if questions.iter().any(|it| !it.held.is_empty()) {
        let waiting = services.ingest.waiting().all()?;
        questions.retain(|it| !it.is_obsolete(&waiting));
    }
    Ok(questions)
}

/// The question is closed last, so an answer that a crash has interrupted can be given again.
pub async fn answer(grades: Grades, request: api::AnswerQuestionRequest) -> ApiResult<api::AnsweredQuestion> {
    let memory = grades.memory.clone();
    let words = request.answer.trim().to_owned();
    let answer = read_answer(&words)?;
    let (question, held) = memory.blocking(move |services| find(services, &request.id)).await?;
    let correction = match answer {
        Answer::InWords => Some(words),
        Answer::Yes if held.is_empty() && question.needs_words() => {
            return Err(ApiError::bad_request(
                "this question proposes nothing to confirm: say what the agent should do, or close it with 'no'",
            ));
        }
        Answer::Yes if held.is_empty() => Some(question.confirmation()),
        Answer::Yes | Answer::No => None,
    };
    let mut response = api::AnsweredQuestion { id: question.id(), run: question.run_id(), ..Default::default() };
    if let Some(correction) = correction {
        response.warnings = correct(grades, &question, correction).await?;
        response.corrected = true;
    }
    memory
        .blocking(move |services| {
            for lesson in &held {
                decide(services, lesson, &answer, &mut response)?;
            }
            services.lesson_writer.close_question(&question, &answer)?;
            Ok(response)
        })
        .await
}

fn read_answer(words: &str) -> ApiResult<Answer> {
    match words.trim_end_matches(['.', '!']).to_lowercase().as_str() {
        "" => Err(ApiError::bad_request("the answer is empty: give 'yes', 'no', or what the agent should have done")),
        "yes" | "y" => Ok(Answer::Yes),
        "no" | "n" => Ok(Answer::No),
        _ => Ok(Answer::InWords),
    }
}

/// Returns the warnings about the correction.
async fn correct(grades: Grades, question: &KeptQuestion, correction: String) -> ApiResult<Vec<String>> {
    let grade = Grade { correction: Some(correction), ..Outcome::Unknown.into() };
    let graded = grades.grade(GradeRequest::new(question.run_id(), grade)).await.map_err(|error| match error.code {
        ErrorCode::NotFound => ApiError::not_found(
            "the question's run is no longer kept: write the lesson with 'folklore teach', and answer 'no'",
        ),
        _ => error,
    })?;
    let warnings = graded.ended.response.no_lesson.into_iter().map(|it| it.reason);
    let warnings = Vec::from_iter(warnings.filter(|reason| api::is_about_correction(reason)));
    match warnings.iter().find(|reason| [api::NO_AUTHOR, api::QUEUE_FULL].contains(&reason.as_str())) {
        Some(reason) => Err(ApiError::failed(reason.clone())),
        None => Ok(warnings),
    }
}

fn decide(
    services: &Services,
    lesson: &WaitingLesson,
    answer: &Answer,
    response: &mut api::AnsweredQuestion,
) -> ApiResult<()> {
    let id = lesson.id().to_string();
    match answer {
        Answer::Yes => {
            let request = ApproveRequest { id, revoke: false, local: false, retry: false };
            response.released.extend(services.waiting.approve(&request)?.map(|approval| approval.lesson.id));
        }
        Answer::No => response.withdrawn += u32::from(services.waiting.discard(&id)?.is_some()),
        // It does not count as refused, because the words may ask for nearly the same.
        Answer::InWords => {
            services.ingest.waiting().remove(&lesson.id())?;
            response.withdrawn += 1;
        }
    }
    Ok(())
}

/// The open question with this id or prefix, and the lessons that wait for it.
fn find(services: &Services, prefix: &str) -> ApiResult<(KeptQuestion, Vec<WaitingLesson>)> {
    let mut found = open(services)?;
    found.retain(|it| prefix.len() >= MIN_ID_PREFIX && it.id().starts_with(prefix));
    if found.len() > 1 {
        return Err(ApiError::bad_request(format!("several questions begin with {prefix}: give more of the id")));
    }
    let question = found.pop().ok_or_else(|| {
        ApiError::not_found("no such question is open at this site: see 'folklore mistakes' at the site of its run")
    })?;
    let waiting = services.ingest.waiting().all()?;
    let held = held_by(&question, &waiting).into_iter().cloned().collect();
    Ok((question, held))
}

/// The open questions of the caller's banks and environment.
fn open(services: &Services) -> ApiResult<Vec<KeptQuestion>> {
    let banks = services.banks.all();
    let mut questions = all_open(services)?;
    questions.retain(|it| banks.iter().any(|bank| bank.id == it.bank));
    questions.retain(|it| services.banks.view.reaches(&it.tags));
    Ok(questions)
}

fn held_by<'w>(question: &KeptQuestion, waiting: &'w [WaitingLesson]) -> Vec<&'w WaitingLesson> {
    waiting.iter().filter(|lesson| question.held.contains(&lesson.id())).collect()
}
