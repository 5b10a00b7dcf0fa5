//! Prompts that exceed the model's context window.

use serde_json::{Value, json};

use super::{Reply, Site, assert_fell_back, completion, error, induce, reply, serve};
use crate::fake_model::good_answer;

const WINDOW: u64 = 2048;
/// About three windows' worth.
const STEPS: usize = 30;

fn tokens(body: &Value) -> u64 {
    body.get("messages").unwrap_or(&body["contents"]).to_string().len() as u64 / 2
}

fn vllm(_: &str, body: &Value) -> Reply {
    let (input, output) = (tokens(body), body["max_tokens"].as_u64().or(body["max_completion_tokens"].as_u64()));
    let output = output.unwrap_or_default();
    let message = format!(
        "This model's maximum context length is {WINDOW} tokens. However, you requested {output} output tokens and \
         your prompt contains at least {input} input tokens."
    );
    error(400, &message).filter(|_| input + output > WINDOW)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_prompt_is_shortened_until_it_fits() {
    let message = |text: &str| json!({"error": {"message": text}});
    let mut no_room_left = completion("{\"lessons\": [", "length");
    no_room_left["usage"] = json!({"prompt_tokens": 2030, "completion_tokens": 18});
    for (provider, status, refusal, most_requests) in [
        ("openai", 400, message("request (6000 tokens) exceeds the available context size (2048 tokens)"), 2),
        ("anthropic", 400, message("prompt is too long: 6000 tokens > 2048 maximum"), 2),
        ("gemini", 400, message("The input token count exceeds the maximum number of tokens allowed (2048)."), 2),
        ("anthropic", 200, json!({"content": [], "stop_reason": "model_context_window_exceeded"}), 6),
        ("openai", 200, no_room_left, 6),
    ] {
        let server = serve(move |_, body| reply(status, &refusal).filter(|_| tokens(body) > WINDOW)).await;
        assert_eq!(induce(provider, &server, STEPS).await.1, [format!("{provider}:m")]);
        let mut requests = server.requests();
        assert!((2..=most_requests).contains(&requests.len()), "{provider}: {}", requests.len());
        let last = requests.pop().unwrap().2.to_string();
        assert!(["You write lessons", "steps left out", "step 30"].iter().all(|part| last.contains(part)), "{last}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn vllm_counts_the_output_limit_against_the_window() {
    for steps in [1, STEPS] {
        assert_eq!(induce("openai", &serve(vllm).await, steps).await.1, ["openai:m"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_truncation_is_noticed_once_and_its_answer_discarded() {
    for (kept, fingerprint) in [(WINDOW, "fp_ollama"), (WINDOW / 2 + 2, "fp_ollama"), (WINDOW, "a proxy")] {
        let server = serve(move |path, body| {
            if path == "/api/ps" {
                return reply(200, &json!({"models": [{"name": "m:latest", "context_length": WINDOW}]}));
            }
            let (text, read) = if tokens(body) > WINDOW {
                ("{\"lessons\": []}".into(), kept)
            } else {
                (good_answer(body), tokens(body))
            };
            let mut response = completion(&text, "stop");
            response["system_fingerprint"] = json!(fingerprint);
            response["usage"] = json!({"prompt_tokens": read, "completion_tokens": 50});
            reply(200, &response)
        })
        .await;
        let site = Site::inducing("openai", &server).await;
        site.import("openai", "north", STEPS).await;
        site.import("openai", "south", STEPS).await;
        assert!(site.finish().await.1.contains(&json!("openai:m")));
        let chats = server.requests().into_iter().filter(|request| request.0 != "/api/ps");
        assert_eq!(chats.map(|request| tokens(&request.2) > WINDOW).collect::<Vec<_>>(), [true, false, false]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_configured_window_is_respected_from_the_first_request() {
    let server = serve(|_, _| None).await;
    let settings = json!({"provider": "openai", "url": server.url, "model": "m", "context_tokens": WINDOW});
    let site = Site::start("induction", &settings).await;
    site.import("openai", "north", STEPS).await;
    assert_eq!(site.finish().await.1, ["openai:m"]);
    assert!((WINDOW / 2..WINDOW).contains(&tokens(&server.requests()[0].2)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_window_too_small_for_any_prompt_is_reported_as_such() {
    let server = serve(|_, _| error(400, "the request exceeds the available context size, try increasing it")).await;
    assert_fell_back(&induce("openai", &server, 3).await, "context window");
}
