//! Long and poisonous texts, Vertex AI, proxies and certificates.

use folklore_models::{
    Provider,
    embed::{EmbedConfig, Purpose, RemoteEmbedder},
};
use folklore_store::search::embed::{BUILTIN_DIM, BuiltinEmbedder, Embedder};
use folklore_tests::Node;
use serde_json::{Value, json};

use super::{Reply, Site, error, reply, serve};
use crate::{common::until, fake_service::patience};

fn vector(text: &Value) -> Vec<f32> {
    BuiltinEmbedder::new().embed_one(text.as_str().unwrap()).unwrap().unwrap_or_else(|| vec![1.0; BUILTIN_DIM])
}

fn openai(body: &Value) -> Reply {
    let data: Value = body["input"].as_array()?.iter().map(|text| json!({"embedding": vector(text)})).collect();
    reply(200, &json!({"data": data}))
}

fn lesson(title: &str, content: &str) -> Value {
    json!({"kind": "pitfall", "title": title, "content": content})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_text_is_shortened_and_an_unexplained_failure_is_set_aside() {
    for (status, message, failed) in [
        (500, "input (612 tokens) is too large to process. increase the physical batch size", 0),
        (400, "This model's maximum context length is 8192 tokens, however you requested 9000 tokens", 0),
        (500, "failed to encode response: json: unsupported value: NaN", 1),
    ] {
        let server = serve(move |_, body| {
            let is_long = body["input"].as_array()?.iter().any(|text| text.to_string().len() > 1000);
            if is_long { error(status, message) } else { openai(body) }
        })
        .await;
        let site = Site::start("embedder", &json!({"provider": "openai", "url": server.url, "model": "m"})).await;
        site.node.post("teach", &lesson("Bleed the pump", &"Open the valve until no air comes. ".repeat(72))).await;
        site.node.post("teach", &lesson("The lift is loud", "Rooms beside the lift are loud at night.")).await;
        until(message, async || {
            let status = site.node.get("status").await;
            status["embedding"]["waiting"] == failed && status["embedding"]["failed"] == failed
        })
        .await;
        site.node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn vertex_embeds_with_a_token_that_is_renewed_and_loopback_bypasses_the_proxy() {
    let proxy = serve(|_, _| error(502, "Bad Gateway")).await;
    let server = serve(|_, body| match body["instances"].as_array()?.as_slice() {
        [one] => reply(200, &json!({"predictions": [{"embeddings": {"values": vector(&one["content"])}}]})),
        _ => error(400, "1 instance(s) is allowed per prediction"),
    })
    .await;
    let mut node = Node::new("vertex");
    let (token, url) = (node.scratch().join("token"), format!("{}/v1/projects/p/locations/l", server.url));
    std::fs::write(&token, "first\n").unwrap();
    node.env = vec![("FOLKLORE_EMBEDDER_KEY_FILE".into(), (&token).into()), ("HTTP_PROXY".into(), (&proxy.url).into())];
    let flags = ["--embedder", "gemini", "--embedder-model", "gemini-embedding-001", "--embedder-url", &url];
    node.up_args = flags.map(Into::into).to_vec();
    node.up();
    until("the service answers", async || node.status()["embedding"]["answers"] == true).await;
    std::fs::write(&token, "second\n").unwrap();
    node.teach(&lesson("The lift is loud", "Rooms beside the lift are loud at night."));
    until("the lesson is embedded", async || node.status()["embedding"]["waiting"] == 0).await;
    let (path, headers, body) = server.requests().pop().unwrap();
    assert_eq!(path, "/v1/projects/p/locations/l/publishers/google/models/gemini-embedding-001:predict");
    assert_eq!(headers["authorization"], "Bearer second");
    assert_eq!(body["instances"][0]["task_type"], "RETRIEVAL_DOCUMENT");
    assert!(proxy.requests().is_empty());
}

async fn embed(provider: Provider, url: String, model: &str) -> Vec<Vec<f32>> {
    let config = EmbedConfig {
        provider,
        url,
        model: model.into(),
        revision: "1".into(),
        dim: Some(2),
        key: None,
        batch: 8,
        query_prefix: String::new(),
        document_prefix: String::new(),
    };
    RemoteEmbedder::new(config).unwrap().embed(&["east", "north"], Purpose::Query, patience(1)).await.unwrap()
}

#[tokio::test]
async fn a_vector_without_an_index_is_the_first() {
    let data = json!({"data": [{"index": 1, "embedding": [0, 1]}, {"embedding": [1, 0]}]});
    let server = serve(move |_, _| reply(200, &data)).await;
    assert_eq!(embed(Provider::OpenAi, server.url.clone(), "m").await, [[1.0, 0.0], [0.0, 1.0]]);
}

#[tokio::test]
async fn newer_vertex_models_embed_through_embed_content() {
    let server = serve(|path, body| {
        if path != "/v1/projects/p/locations/l/publishers/google/models/gemini-embedding-2:embedContent" {
            return error(400, "FAILED_PRECONDITION");
        }
        let values = if body["content"]["parts"][0]["text"] == "east" { [1, 0] } else { [0, 1] };
        reply(200, &json!({"embedding": {"values": values}}))
    })
    .await;
    let url = format!("{}/v1/projects/p/locations/l", server.url);
    assert_eq!(embed(Provider::Gemini, url, "gemini-embedding-2").await, [[1.0, 0.0], [0.0, 1.0]]);
    let options = &server.requests()[0].2["embedContentConfig"];
    assert_eq!((&options["taskType"], &options["outputDimensionality"]), (&json!("RETRIEVAL_QUERY"), &json!(2)));
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn only_https_needs_root_certificates() {
    let server = serve(|_, body| openai(body)).await;
    let mut node = Node::new("no-roots");
    let empty = node.scratch().join("certificates");
    std::fs::create_dir(&empty).unwrap();
    node.env = vec![("SSL_CERT_FILE".into(), "/dev/null".into()), ("SSL_CERT_DIR".into(), empty.into())];
    let flags = |url: &str| ["--embedder", "openai", "--embedder-model", "m", "--embedder-url", url].map(Into::into);
    node.up_args = flags(&server.url.replace("http:", "https:")).to_vec();
    let refused = folklore_tests::command::finish(node.up_command(), None);
    assert!(refused.stderr.contains("install root certificates"), "{}", refused.stderr);
    node.up_args = flags(&server.url).to_vec();
    node.up();
    until("the service answers", async || node.status()["embedding"]["answers"] == true).await;

    let mut demo = folklore_tests::folklore(["demo"]);
    demo.envs(node.env.clone());
    folklore_tests::command::finish(demo, None).ok();
}
