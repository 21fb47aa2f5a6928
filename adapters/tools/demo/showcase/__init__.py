"""A trial installation with simulated offices, history, traffic and problems, for the console.

In tests and scripts, use :func:`adapters.tools.demo.showcase.run.open_showcase`::

    with open_showcase(folder, days=3) as showcase:
        httpx.get(f"{showcase.url}/", cookies=showcase.sign_in("operator"))
        httpx.get(f"{showcase.province.url}/", cookies=showcase.province.sign_in("administrator"))

``create_showcase_data(build_settings(folder))`` creates only the data, and starts no server.
"""
