//! URLs, schemas, settings and failures of chat APIs.

use std::time::{Duration, SystemTime};

use folklore_models::{
    Secret,
    chat::{ChatConfig, ChatModel, ChatProvider, Prompt},
};
use serde_json::{Value, json};

use super::{Site, assert_fell_back, completion, error, induce, reply, serve};
use crate::{
    common::until,
    fake_model::{self, Act, good_answer},
    fake_service::{Fake, patience},
};

#[tokio::test]
async fn base_urls_work_as_their_providers_document_them() {
    use ChatProvider::{Anthropic, Gemini, OpenAi};
    let (azure, vertex) =
        ("/openai/deployments/d/chat/completions?api-version=2024-10-21", "/v1/projects/p/locations/l");
    let bearer = ("authorization", "Bearer sesame");
    let server = serve(|_, _| None).await;
    for (provider, base, model, path, (header, value)) in [
        (OpenAi, "/openai/deployments/d?api-version=2024-10-21", "m", azure, ("api-key", "sesame")),
        (OpenAi, azure, "m", azure, ("api-key", "sesame")),
        (OpenAi, "/openai/v1/", "m", "/openai/v1/chat/completions", bearer),
        (OpenAi, "/openai", "m", "/openai/v1/chat/completions", bearer),
        (OpenAi, "/v1beta/openai/", "m", "/v1beta/openai/chat/completions", bearer),
        (OpenAi, "/api/v4", "m", "/api/v4/chat/completions", bearer),
        (Gemini, "", "models/m", "/v1beta/models/m:generateContent", ("x-goog-api-key", "sesame")),
        (Gemini, vertex, "m", &format!("{vertex}/publishers/google/models/m:generateContent"), bearer),
        (Anthropic, vertex, "m@1", &format!("{vertex}/publishers/anthropic/models/m@1:rawPredict"), bearer),
    ] {
        let (url, key) = (format!("{}{base}", server.url), Some(Secret::new("sesame")));
        let model = ChatModel::new(ChatConfig { provider, url, model: model.into(), key }).unwrap();
        model.ask(&Prompt { system: "rules".into(), user: "run".into() }, &[], patience(1)).await.unwrap();
        let (seen, headers, _) = server.requests().pop().unwrap();
        assert_eq!((seen.as_str(), headers[header].to_str().unwrap()), (path, value));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_provider_gets_a_schema_and_the_sampling_settings() {
    for (provider, parameters, schema, effort) in [
        ("openai", "", "/response_format/json_schema/schema", "/reasoning_effort"),
        ("gemini", "/generationConfig", "/responseJsonSchema", "/thinkingConfig/thinkingLevel"),
        ("anthropic", "", "/output_config/format/schema", "/output_config/effort"),
    ] {
        let server = serve(|_, _| None).await;
        let settings = json!({"provider": provider, "url": server.url, "model": "m", "temperature": 0.5, "reasoning_effort": "low"});
        let site = Site::start("induction", &settings).await;
        site.import(provider, "north", 2).await;
        assert_eq!(site.finish().await.1, [format!("{provider}:m")]);
        let body = server.requests().remove(0).2;
        let sent = body.pointer(parameters).unwrap();
        assert_eq!((&sent["temperature"], sent.pointer(effort)), (&json!(0.5), Some(&json!("low"))));
        let schema = sent.pointer(schema).unwrap().to_string();
        assert!(schema.contains("applies_when") && !schema.contains("jane.roe"), "{schema}");
        for local_only in ["maxLength", "maxItems", "room 1: 2026-01-05"] {
            assert_eq!(schema.contains(local_only), provider == "openai", "{schema}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_schema_is_simplified_or_dropped_once() {
    for (refused, message, requests) in [
        ("anyOf", "Invalid schema for response_format 'answer': \" is not allowed in string literals", 3),
        ("temperature", "Unsupported value: 'temperature' does not support 0 with this model.", 3),
        ("response_format", "This response_format type is unavailable now", 4),
    ] {
        let server = serve(move |_, body| error(400, message).filter(|_| body.to_string().contains(refused))).await;
        let site = Site::inducing("openai", &server).await;
        site.import("openai", "north", 1).await;
        site.import("openai", "south", 1).await;
        assert_eq!((&site.finish().await.0["failed"], server.requests().len()), (&json!(0), requests));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn placeholders_are_never_stored() {
    for (field, text) in [
        ("title", "find the export, at most 150 characters"),
        ("applies_when", "<when it applies>"),
        ("applies_when", "The run failed"),
        ("content", "If update_booking fails, use update_booking --vent instead."),
        ("content", "update_booking: tell the next agent what to do instead."),
    ] {
        let server = serve(move |_, body| {
            let mut answer: Value = serde_json::from_str(&good_answer(body)).unwrap();
            answer["lessons"][0][field] = json!(text);
            reply(200, &completion(&answer.to_string(), "stop"))
        })
        .await;
        assert_fell_back(&induce("openai", &server, 1).await, &format!("its {field} is a placeholder"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_looping_model_gets_no_more_tokens_and_no_second_try() {
    let server = serve(|_, _| reply(200, &completion(&"Check the booking again. ".repeat(900), "length"))).await;
    let site = Site::inducing("openai", &server).await;
    site.import("openai", "north", 1).await;
    site.import("openai", "south", 1).await;
    let (jobs, _) = site.finish().await;
    assert!(jobs["failed"] == 2 && jobs.to_string().contains("repeats itself"), "{jobs}");
    let limits: Vec<Value> = server.requests().iter().map(|request| request.2["max_tokens"].clone()).collect();
    assert_eq!(limits, [8192, 8192]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_safety_refusal_is_final_and_named() {
    let azure = "The response was filtered due to the prompt triggering Azure OpenAI's content management policy.";
    for (provider, status, body) in [
        ("gemini", 200, json!({"promptFeedback": {"blockReason": "PROHIBITED_CONTENT"}})),
        ("gemini", 200, json!({"candidates": [{"finishReason": "SAFETY"}]})),
        ("gemini", 200, json!({"candidates": [{"finishReason": "MODEL_ARMOR"}]})),
        ("gemini", 200, json!({"candidates": [{"finishReason": "ESCALATION"}]})),
        ("anthropic", 200, json!({"content": [], "stop_reason": "refusal"})),
        ("openai", 200, json!({"choices": [{"message": {"content": null, "refusal": "I can't help with that."}}]})),
        ("openai", 200, completion("", "content_filter")),
        ("openai", 400, json!({"error": {"message": azure}})),
    ] {
        let server = serve(move |_, _| reply(status, &body)).await;
        assert_fell_back(&induce(provider, &server, 1).await, "use another model");
        assert_eq!(server.requests().len(), 1);
    }
}

/// The queue once its only job has been deferred.
async fn paused_queue(provider: &str, server: &Fake<()>) -> Value {
    let site = Site::inducing(provider, server).await;
    site.import(provider, "north", 1).await;
    let seen = std::cell::RefCell::new(Value::Null);
    until("the queue pauses", async || {
        seen.replace(site.node.get("jobs").await);
        seen.borrow()["error"].is_string()
    })
    .await;
    site.node.stop().await;
    seen.into_inner()
}

#[tokio::test(flavor = "multi_thread")]
async fn account_and_setting_errors_pause_the_queue() {
    for (provider, message, remedy) in [
        ("gemini", "API key not valid. Please pass a valid API key.", "check the key"),
        ("anthropic", "Your credit balance is too low to access the Anthropic API.", "account's balance"),
        ("openai", "Unsupported value: 'temperature' does not support 0 with this model.", "induction.temperature"),
    ] {
        let jobs = paused_queue(provider, &serve(move |_, _| error(400, message)).await).await;
        assert!(jobs["waiting"] == 1 && jobs["error"].to_string().contains(remedy), "{jobs}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_form_of_retry_delay_pauses_the_queue_that_long() {
    let date = httpdate::fmt_http_date(SystemTime::now() + Duration::from_secs(1800));
    for header in [Some(("retry-after", date)), Some(("retry-after-ms", "1800000".to_owned())), None] {
        let server = serve(move |_, _| {
            let Some((name, value)) = &header else {
                let quota = json!({"violations": vec![json!({"quotaId": "GenerateRequestsPerMinute"}); 20]});
                let retry = json!({"@type": "type.googleapis.com/google.rpc.RetryInfo", "retryDelay": "1799.5s"});
                return reply(429, &json!({"error": {"status": "RESOURCE_EXHAUSTED", "details": [quota, retry]}}));
            };
            let mut response = error(429, "Rate limit reached")?;
            response.headers_mut().insert(*name, value.parse().unwrap());
            Some(response)
        })
        .await;
        let jobs = paused_queue("gemini", &server).await;
        assert!((1500..=1800).contains(&jobs["retry_in_s"].as_u64().unwrap()), "{jobs}");
        assert_eq!(server.requests().len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_crashes_the_server_does_not_block_the_queue() {
    let server = serve(|_, body| error(500, "runner stopped").filter(|_| body.to_string().contains("north"))).await;
    let site = Site::inducing("openai", &server).await;
    site.import("openai", "north", 1).await;
    site.import("openai", "south", 1).await;
    let (jobs, authors) = site.finish().await;
    assert!(jobs["failed"] == 1 && authors.contains(&json!("openai:m")), "{jobs} {authors:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_server_gets_one_job_at_a_time_unless_configured() {
    for (concurrency, expected) in [(None, 1), (Some(2), 2)] {
        let server = fake_model::Fake::new(vec![Act::Slow; 3]).await;
        let settings = json!({"provider": "openai", "url": server.url, "model": "m", "concurrency": concurrency});
        let site = Site::start("induction", &settings).await;
        for booking in ["north", "south", "east"] {
            site.import("openai", booking, 1).await;
        }
        until("the model is asked", async || server.requests().len() >= expected).await;
        assert_eq!(site.node.get("jobs").await.to_string().matches("\"running\"").count(), expected);
        site.node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_answer_is_charged_in_full_and_requested_at_most_three_times() {
    let server = fake_model::Fake::new(vec![Act::Slow; 30]).await;
    let settings = json!({"provider": "anthropic", "url": server.url, "model": "m", "timeout_s": 2});
    let site = Site::start("induction", &settings).await;
    site.import("anthropic", "north", 1).await;
    until("the job fails", async || site.node.get("jobs").await["failed"] == 1).await;
    let metrics = site.node.text("/metrics").await;
    let tokens = metrics.lines().find_map(|line| line.strip_prefix("folklore_induction_tokens_total "));
    assert!(tokens.unwrap().parse::<u64>().unwrap() > 3 * 8192, "{metrics}");
    assert_fell_back(&site.finish().await, "within 2 s; raise induction.timeout_s");
    assert_eq!(server.requests().len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reasoning_model_is_not_decoded_greedily() {
    let loops =
        json!({"choices": [{"message": {"reasoning": "Wait, let me check. ".repeat(900)}, "finish_reason": "length"}]});
    for (model, temperatures) in [("qwen3:8b", json!([null])), ("unknown", json!([0, null]))] {
        let loops = loops.clone();
        let server = serve(move |_, body| reply(200, &loops).filter(|_| body["temperature"] == 0)).await;
        let site = Site::start("induction", &json!({"provider": "openai", "url": server.url, "model": model})).await;
        site.import("openai", "north", 1).await;
        assert_eq!(site.finish().await.1, [format!("openai:{model}")]);
        let sent: Value = server.requests().iter().map(|request| request.2["temperature"].clone()).collect();
        assert_eq!(sent, temperatures);
    }
}

#[tokio::test]
async fn prompts_are_not_stored_unless_the_server_refuses_that_parameter() {
    for (refuses, expected) in [(false, json!([false, false])), (true, json!([false, null, null]))] {
        let unknown = "Invalid JSON payload received. Unknown name \"store\": Cannot find field.";
        let server = serve(move |_, body| error(400, unknown).filter(|_| refuses && body.get("store").is_some())).await;
        let config =
            ChatConfig { provider: ChatProvider::OpenAi, url: server.url.clone(), model: "m".into(), key: None };
        let model = ChatModel::new(config).unwrap();
        for _ in 0..2 {
            model.ask(&Prompt { system: "rules".into(), user: "run".into() }, &[], patience(1)).await.unwrap();
        }
        assert_eq!(server.requests().iter().map(|request| request.2["store"].clone()).collect::<Value>(), expected);
    }
}

#[tokio::test]
async fn a_paused_answer_is_continued_a_bounded_number_of_times() {
    for (last, expected, requests) in [("STOP", Ok("one two"), 2), ("CONTINUATION", Err("it was cut off"), 4)] {
        let server = serve(move |_, body| {
            let (text, reason) =
                if body["continuationToken"] == "dG9r" { ("o", last) } else { ("one tw", "CONTINUATION") };
            let candidate =
                json!({"content": {"parts": [{"text": text}]}, "finishReason": reason, "continuationToken": "dG9r"});
            reply(200, &json!({"candidates": [candidate], "usageMetadata": {"totalTokenCount": 10}}))
        })
        .await;
        let config =
            ChatConfig { provider: ChatProvider::Gemini, url: server.url.clone(), model: "m".into(), key: None };
        let prompt = Prompt { system: "rules".into(), user: "run".into() };
        let asked = ChatModel::new(config).unwrap().ask_while(&prompt, &[], patience(1), &|_| true).await;
        assert_eq!((asked.reported_tokens(), server.requests().len() as u64), (Some(10 * requests), requests));
        match expected {
            Ok(text) => assert_eq!(asked.answer.unwrap(), text),
            Err(reason) => assert!(asked.answer.unwrap_err().to_string().contains(reason)),
        }
    }
}
