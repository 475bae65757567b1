"""Read and judge every copy of the data that the hosts have. Triage and the checks of a restore both use this."""
