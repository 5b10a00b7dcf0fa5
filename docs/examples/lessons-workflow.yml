# Copy this to .github/workflows/lessons.yml. Fill in `env`, and add the repository secret FOLKLORE_CURATOR_KEY.
name: lessons
on:
  pull_request:
    paths: ["lessons/**"]
  push:
    branches: [main]
    paths: ["lessons/**"]
  schedule:
    - cron: "17 4 * * 1,4" # keeps the cached program, which expires after seven idle days

# These are written here because a fork's pull request gets no repository variables.
env:
  SOURCE: https://example.com/folklore.git # Folklore's git URL
  REVISION: COMMIT # the commit to build

# One key must not publish twice at the same time.
concurrency: lessons-${{ github.event_name }}-${{ github.ref }}

jobs:
  lessons:
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # for each lesson's author and date, and the order of commits
      - id: cache
        uses: actions/cache@v4
        with:
          path: ~/.cargo/bin/folklore
          key: folklore-${{ env.REVISION }}
      - if: steps.cache.outputs.cache-hit != 'true'
        run: cargo install --locked --git "$SOURCE" --rev "$REVISION" folklore-node
        working-directory: ${{ runner.temp }}
      - if: github.event_name == 'pull_request'
        run: folklore bank publish --from lessons --check
      - if: github.event_name == 'push'
        run: folklore bank publish --from lessons
        env:
          FOLKLORE_CURATOR_KEY: ${{ secrets.FOLKLORE_CURATOR_KEY }}
