//! Chat models over real sockets, among them one that misbehaves in every way that services do.

use crate::fake_model;
use crate::fake_service;

use std::time::{Duration, Instant};

use fake_model::{Act, Fake, Generation, LIMIT_COSTS, asked, good_answer};
use fake_service::patience;
use folklore_models::{
    Secret,
    call::{CallError, Patience},
    chat::{ChatConfig, ChatModel, ChatProvider, Prompt, Reply},
};

fn model(fake: &Fake, provider: ChatProvider) -> ChatModel {
    let key = Some(Secret::new("sesame"));
    ChatModel::new(ChatConfig { provider, url: fake.url.clone(), model: "small-1".into(), key }).expect("sound")
}

fn prompt() -> Prompt {
    Prompt { system: "the rules".into(), user: "RUN 1\nstep 1\naction:\n> get_order with its id".into() }
}

#[tokio::test]
async fn each_interface_is_spoken_as_its_author_published_it() {
    for provider in ChatProvider::ALL {
        let fake = Fake::new([]).await;
        let then = [Reply { answered: "{", objection: "that is cut off" }];
        let model = model(&fake, provider);
        let answer = model.ask(&prompt(), &then, patience(1)).await.expect("an answer");
        let (path, headers, body) = &fake.requests()[0];
        assert_eq!(answer, good_answer(body), "{provider:?}");
        assert_eq!(asked(body), "that is cut off");
        match provider {
            ChatProvider::OpenAi => {
                assert_eq!(
                    (path.as_str(), &headers["authorization"]),
                    ("/v1/chat/completions", &"Bearer sesame".parse().unwrap())
                );
                let roles: Vec<_> = body["messages"].as_array().unwrap().iter().map(|m| m["role"].clone()).collect();
                assert_eq!(roles, ["system", "user", "assistant", "user"]);
            }
            ChatProvider::Gemini => {
                assert_eq!(path, "/v1beta/models/small-1:generateContent");
                assert_eq!(headers["x-goog-api-key"], "sesame");
                assert_eq!(body["contents"][1]["role"], "model");
            }
            ChatProvider::Anthropic => {
                assert_eq!((path.as_str(), &headers["x-api-key"]), ("/v1/messages", &"sesame".parse().unwrap()));
                assert_eq!(
                    (&headers["anthropic-version"], &body["system"]),
                    (&"2023-06-01".parse().unwrap(), &"the rules".into())
                );
            }
        }
        assert!(!model.describe().contains("sesame") && !format!("{model:?}").contains("sesame"));
    }
}

#[tokio::test]
async fn each_generation_of_models_is_asked_in_the_words_that_it_takes() {
    use ChatProvider::{Anthropic, Gemini, OpenAi};
    for (provider, generation, requests, limit) in [
        (OpenAi, Generation::Older, 1, Some("max_tokens")),
        (OpenAi, Generation::Newer, 2, Some("max_completion_tokens")),
        (OpenAi, Generation::Small, 3, None),
        (Gemini, Generation::Older, 1, Some("maxOutputTokens")),
        (Gemini, Generation::Newer, 1, Some("maxOutputTokens")),
        (Gemini, Generation::Small, 2, None),
        (Anthropic, Generation::Older, 1, Some("max_tokens")),
        (Anthropic, Generation::Newer, 1, Some("max_tokens")),
    ] {
        let fake = Fake::new([]).await;
        fake.plan([], Some(Act::As(generation)));
        let model = model(&fake, provider);
        model
            .ask(&prompt(), &[], patience(1))
            .await
            .unwrap_or_else(|error| panic!("{provider:?} {generation:?}: {error}"));
        assert_eq!(fake.requests().len(), requests, "{provider:?} {generation:?}");
        // What it learned it knows the next time.
        model.ask(&prompt(), &[], patience(1)).await.expect("an answer");
        let sent = fake.requests();
        assert_eq!(sent.len(), requests + 1, "{provider:?} {generation:?}");
        let body = sent.last().expect("one").2.clone();
        let fields = body.get("generationConfig").unwrap_or(&body).as_object().expect("fields").clone();
        let limits: Vec<&str> = fields.keys().map(String::as_str).filter(|name| name.starts_with("max")).collect();
        assert_eq!(limits, Vec::from_iter(limit), "{provider:?} {generation:?}");
        assert!(!body.to_string().contains("temperature"));
    }
}

#[tokio::test]
async fn a_refusal_of_something_else_is_not_argued_with() {
    for provider in ChatProvider::ALL {
        let fake = Fake::new([]).await;
        fake.plan([], Some(Act::Status(400, None)));
        let failed = model(&fake, provider).ask(&prompt(), &[], patience(4)).await.unwrap_err();
        assert!(matches!(failed, CallError::Refused { status: 400, .. }), "{failed}");
        assert_eq!(fake.requests().len(), 1);
    }
}

#[tokio::test]
async fn what_a_service_counts_is_told_and_a_model_that_was_cut_off_gets_more_room() {
    for provider in ChatProvider::ALL {
        let fake = Fake::new([Act::Costs(7_001), Act::AtLimit]).await;
        let model = model(&fake, provider);
        let asked = model.ask_while(&prompt(), &[], patience(1), &|_| true).await;
        assert_eq!((asked.answer.is_ok(), asked.reported_tokens()), (true, Some(7_001)), "{provider:?}");
        let cut = model.ask_while(&prompt(), &[], patience(1), &|_| true).await;
        assert_eq!((cut.answer.is_ok(), cut.reported_tokens()), (false, Some(LIMIT_COSTS)), "{provider:?}");
        let last = model.ask_while(&prompt(), &[], patience(1), &|_| true).await;
        assert_eq!((last.answer.is_ok(), last.reported_tokens()), (true, None), "{provider:?}");
        let sent: Vec<String> = fake.requests().iter().map(|(_, _, body)| body.to_string()).collect();
        assert!(sent[1].contains(":8192") && sent[2].contains(":32768"), "{provider:?}: {}", sent[2]);
    }
}

#[tokio::test]
async fn what_passes_is_tried_again_as_long_as_the_service_asks() {
    let fake = Fake::new([Act::Status(500, None), Act::CutOff, Act::Status(429, Some(1))]).await;
    let began = Instant::now();
    model(&fake, ChatProvider::OpenAi).ask(&prompt(), &[], patience(4)).await.expect("an answer in the end");
    assert_eq!(fake.requests().len(), 4);
    assert!(began.elapsed() >= Duration::from_secs(1), "the second that Retry-After names is waited");
    let fake = Fake::new([Act::Status(401, None)]).await;
    let failed = model(&fake, ChatProvider::OpenAi).ask(&prompt(), &[], patience(4)).await.unwrap_err();
    assert!(
        matches!(failed, CallError::Refused { status: 401, .. }) && !failed.to_string().contains("sesame"),
        "{failed}"
    );
    assert_eq!(fake.requests().len(), 1, "a refusal is not argued with");
    let fake = Fake::new([Act::Slow]).await;
    let short = Patience { timeout: Duration::from_millis(300), ..patience(1) };
    let failed = model(&fake, ChatProvider::OpenAi).ask(&prompt(), &[], short).await.unwrap_err();
    assert!(failed.is_passing() && failed.to_string().contains("in time"), "{failed}");
}

#[tokio::test]
async fn an_answer_that_is_none_is_never_passed_on() {
    for (act, says) in [
        (Act::Raw(String::new()), "unexpected JSON"),
        (Act::Raw("<html>Welcome to the hotel's network</html>".into()), "unexpected JSON"),
        (Act::Raw("{\"data\": []}".into()), "no choices"),
        (Act::Raw("{\"choices\": [{\"message\": {\"content\": null}}]}".into()), "no words"),
        (Act::Says("  \n ".into()), "no words"),
        (Act::AtLimit, "cut off"),
        (Act::Huge(10 * 1024 * 1024), "longer than"),
    ] {
        let fake = Fake::new([act.clone()]).await;
        let failed = model(&fake, ChatProvider::OpenAi).ask(&prompt(), &[], patience(3)).await.unwrap_err();
        assert!(matches!(&failed, CallError::BadAnswer { reason, .. } if reason.contains(says)), "{says}: {failed}");
        assert_eq!(fake.requests().len(), 1);
    }
}

#[tokio::test]
async fn who_and_where_and_credentials_do_not_leave_the_node() {
    for provider in ChatProvider::ALL {
        let fake = Fake::new([]).await;
        let told = "mail jane.roe@quayhotels.fr the token ghp_0123456789abcdefghijABCDEFGHIJ012345 for the report";
        let prompt = Prompt { system: told.into(), user: format!("RUN 1\nstep 1\n> {told}") };
        let then = [Reply { answered: told, objection: told }];
        model(&fake, provider).ask(&prompt, &then, patience(1)).await.expect("an answer");
        let sent = fake.requests()[0].2.to_string();
        assert!(!sent.contains("jane.roe") && !sent.contains("ghp_0123") && sent.contains("for the report"), "{sent}");
        assert_eq!(sent.matches("for the report").count(), 4);
    }
}

#[test]
fn a_configuration_that_cannot_be_meant_is_refused_in_words() {
    let refused = |url: &str, name: &str| {
        let (url, model) = (url.to_owned(), name.to_owned());
        ChatModel::new(ChatConfig { provider: ChatProvider::Gemini, url, model, key: None })
            .map(drop)
            .expect_err("refused")
    };
    assert!(refused("http://127.0.0.1:1", "").contains("name"));
    assert!(refused("http://127.0.0.1:1", "../../other").contains("name"));
    assert!(refused("http://127.0.0.1:1", "m?key=x").contains("name"));
    assert!(refused("localhost:1", "m").contains("http://"));
    assert!(refused("http://me:secret@127.0.0.1", "m").contains("key"));
}
