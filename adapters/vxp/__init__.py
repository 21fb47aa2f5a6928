"""The VXP API for existing eOffice systems, compatible with their Java and .NET clients."""
