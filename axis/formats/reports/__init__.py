"""Describe an administrative report, and render it as HTML, PDF or XLSX."""
