# Chooses what a plain "docker compose up" starts. The services of docker-compose.yml extend these, with the suffix
# "-with-settings" if POSTGRES_PASSWORD is defined, as it is in the .env.example of every release. Compose neither builds,
# pulls, starts nor removes a service that has a profile, unless the user names that service or profile.
services:
  control-plane: { profiles: [control-plane] }
  demo: {}

  control-plane-with-settings: {}
  demo-with-settings: { profiles: [demo] }
