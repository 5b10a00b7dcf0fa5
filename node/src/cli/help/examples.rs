//! The examples that end each command's help and man page.

use clap::Command;

/// By command. A line is a command line, or a comment on the next one. None may be so long that the help wraps it.
const EXAMPLES: &[(&str, &str)] = &[
    (
        "rename-agent",
        "# Name an inferred agent, or join it with the agent that is called billing
        folklore rename-agent brisk-heron-42 billing",
    ),
    (
        "backtest",
        "# Without a model or a key, also for ten sites that pool their cases
        folklore backtest tickets.csv --sites 10
        # Test rules and precedents with your model
        folklore backtest tickets.csv --model gpt-5-mini
        # Name the columns, and use a model on this machine
        folklore backtest q3.xlsx --expected Account --model NAME --upstream http://127.0.0.1:11434
        # Have a program judge answers in prose
        folklore backtest replies.jsonl --model gpt-5-mini --grader 'python3 grade.py'",
    ),
    (
        "fleet",
        "# At the first site. It prints a ticket for another.
        folklore fleet init
        # At the other site
        folklore fleet join TICKET",
    ),
    (
        "fleet init",
        "folklore fleet init
        folklore fleet init --address a.example.com:4001 --upstream https://api.openai.com --model NAME",
    ),
    ("fleet join", "folklore fleet join TICKET --upstream https://api.openai.com --model NAME"),
    (
        "fleet set",
        "# Show this site's set-up
        folklore fleet set
        # Have a model write lessons from finished runs
        folklore fleet set --model NAME",
    ),
    (
        "gateway",
        "# After 'fleet init' or 'fleet join'. Your agents' base URL is http://127.0.0.1:7878/v1.
        folklore gateway
        # Without a fleet, lessons stay on this machine
        folklore gateway --upstream https://api.openai.com",
    ),
    (
        "learn",
        "folklore learn --now
        # Follow the model's progress
        folklore jobs",
    ),
    ("end", "folklore end RUN --outcome failure --expected ANSWER"),
    (
        "install",
        "folklore install claude-code
        # See what would change in this project's settings
        folklore install codex --project --dry-run",
    ),
    (
        "scan",
        "folklore scan
        # Only this project's transcripts, and learn from them without a model
        folklore scan --project --learn rules",
    ),
    (
        "teach",
        r#"folklore teach "Deploy with make ship, never with kubectl."
        folklore teach --when "No module named 'shop_pb2'" "Run make proto first."
        folklore teach --decision --when "retry limit" "Exports retry 3 times: each attempt costs a fee."
        folklore teach --path 'legacy/**' "Write ES3: the kiosks understand nothing newer."
        folklore teach --all-projects "Never commit to main."
        folklore teach --personal "Keep explanations short."
        echo '{"kind": "pitfall", "title": "Linking", "content": "Add -lm."}' | folklore teach"#,
    ),
    (
        "list",
        "folklore list
        # This project's lessons of the last week that mention deploying
        folklore list --project . --since 7d deploy",
    ),
    (
        "edit",
        r#"folklore edit ID "Deploy with make release."
        # In your editor
        folklore edit ID
        # Go back to a version that 'folklore show ID' lists
        folklore edit VERSION --restore"#,
    ),
    ("remove", r#"folklore remove ID --reason "We no longer use make.""#),
    (
        "why",
        "# The latest run or conversation
        folklore why
        # The run that had the header Folklore-Run: order-31
        folklore why order-31",
    ),
    (
        "team",
        "# In the project's checkout. Commit the file that it writes.
        folklore team init
        # In a teammate's clone
        folklore team join",
    ),
    (
        "team init",
        "folklore team init
        # Keep the lessons out of a public repository
        folklore team init --remote git@example.com:acme/lessons.git",
    ),
    (
        "team join",
        "folklore team join
        # In a CI job or a sandbox
        folklore team join --ci",
    ),
    ("team status", "folklore team status"),
    ("team sync", "folklore team sync"),
    ("team owner", "folklore team owner ann"),
    (
        "team remove",
        "folklore team remove bob
        # Hide his lessons too
        folklore team remove bob --purge",
    ),
    (
        "ui",
        "folklore ui
        folklore ui --no-open --expires 30m",
    ),
    (
        "status",
        "folklore status
        folklore status --json",
    ),
    (
        "show",
        "folklore show ID
        # Also whether agents get it, and whose votes decide that
        folklore show ID --why",
    ),
    (
        "recall",
        r#"folklore recall -k 3 "Refund a damaged parcel"
        make 2>&1 | folklore recall -"#,
    ),
    ("review", "folklore review --bank fleet"),
    (
        "mistakes",
        "folklore mistakes
        # Each site's part in the second mistake of that list
        folklore mistakes 2
        folklore mistakes answer 3f9c1a7be204 yes
        folklore mistakes --agent billing --environment staging",
    ),
    (
        "mistakes answer",
        r#"folklore mistakes answer 3f9c1a7be204 yes
        # Words become a correction of the question's run
        folklore mistakes answer 3f9c1a7be204 "Refund a gift as store credit.""#,
    ),
    ("stats", "folklore stats --bank fleet --days 7"),
    (
        "bank",
        "folklore bank create support
        folklore bank invite support
        # On another node, with the ticket that 'invite' printed
        folklore bank join TICKET",
    ),
    (
        "bank create",
        "folklore bank create support
        folklore bank create rust-tips --public",
    ),
    (
        "bank invite",
        "folklore bank invite support
        folklore bank invite support --name oslo --single-use --expires 7d",
    ),
    (
        "bank join",
        "folklore bank join TICKET
        # Follow a public bank
        folklore bank join https://example.com/acme/rust-tips.git",
    ),
    ("bank publish", "folklore bank publish rust-tips git@example.com:acme/rust-tips.git"),
    ("bank discover", "folklore bank discover"),
    ("bank use", "folklore bank use support"),
    ("bank list", "folklore bank list"),
    ("bank leave", "folklore bank leave support"),
    (
        "bank policy",
        "folklore bank policy support
        # Find the lessons that do harm, and disable them
        folklore bank policy support --trials on",
    ),
    ("bank members", "folklore bank members support"),
    (
        "bank remove",
        "# 'folklore bank members' lists the node ids
        folklore bank remove NODE",
    ),
    ("bank owner", "folklore bank owner NODE --bank support"),
    ("bank admit", "folklore bank admit NODE --bank support"),
    ("bank revoke", "folklore bank revoke oslo"),
    (
        "share",
        "folklore share ID --bank rust-tips
        # What your agents have learned about two tools, or its changes since the last time
        folklore share --tool read_query --tool write_query --bank commons
        folklore share --host shop.example --bank commons",
    ),
    ("sync", "folklore sync --wait --timeout 60"),
    ("peers", "folklore peers"),
    ("peers drop", "folklore peers drop NODE"),
    (
        "bundle",
        "folklore bundle write support.bundle --bank support
        # At the other site
        folklore bundle read support.bundle",
    ),
    ("bundle write", "folklore bundle write support.bundle --bank support"),
    ("bundle read", "folklore bundle read support.bundle"),
    (
        "token",
        "folklore token create refund-agent --scope write --bank support
        folklore token revoke refund-agent",
    ),
    ("token create", "folklore token create refund-agent --scope write --bank support"),
    ("token list", "folklore token list"),
    ("token revoke", "folklore token revoke refund-agent"),
    ("key", "folklore key rotate"),
    (
        "key rotate",
        "folklore down
        folklore key rotate",
    ),
    ("key reset", "folklore key reset --data /srv/copied-data"),
];

/// Adds their examples to the subcommands of `program`, ahead of their own closing remarks.
pub(in crate::cli) fn with_examples(program: Command) -> Command {
    program.mut_subcommands(|command| add(command, ""))
}

/// `parents` is empty, or ends with a space.
fn add(mut command: Command, parents: &str) -> Command {
    let path = format!("{parents}{}", command.get_name());
    if let Some((_, examples)) = EXAMPLES.iter().find(|(name, _)| *name == path) {
        let mut text = String::from("Examples:");
        for line in examples.lines() {
            text += &format!("\n  {}", line.trim_start());
        }
        if let Some(remarks) = command.get_after_help() {
            text += &format!("\n\n{remarks}");
        }
        command = command.after_help(text);
    }
    let parents = format!("{path} ");
    command.mut_subcommands(|subcommand| add(subcommand, &parents))
}
