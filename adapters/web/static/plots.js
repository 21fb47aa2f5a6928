/* Draws a chart on each canvas from the table that it names. The tables work without JavaScript. */
"use strict";

const style = getComputedStyle(document.documentElement);
const colour = (name) => style.getPropertyValue(name).trim();
Chart.defaults.font.family = "Roboto, sans-serif";
Chart.defaults.font.size = 0.8 * parseFloat(getComputedStyle(document.querySelector(".plot") ?? document.body).fontSize);
Chart.defaults.color = colour("--pico-color");
Chart.defaults.borderColor = colour("--pico-muted-border-color");
Chart.defaults.animation = false;
Chart.defaults.locale = document.documentElement.lang;

/* Draws a vertical line at the category given by the canvas's data-mark attribute. */
const mark = {
  id: "mark",
  afterDatasetsDraw(chart) {
    const place = chart.data.labels.indexOf(chart.canvas.dataset.mark);
    if (place < 0) return;
    const { ctx, chartArea, scales } = chart;
    const x = scales.x.getPixelForValue(place);
    ctx.save();
    ctx.strokeStyle = colour("--plot-urgent");
    ctx.setLineDash([4, 4]);
    ctx.beginPath();
    ctx.moveTo(x, chartArea.top);
    ctx.lineTo(x, chartArea.bottom);
    ctx.stroke();
    ctx.restore();
  },
};

function dataset(head, number, rows) {
  const shade = colour(`--plot-${head.dataset.colour}`);
  const isLine = "line" in head.dataset;
  return {
    type: isLine ? "line" : "bar",
    label: head.textContent,
    data: rows.map((row) => {
      const value = row.cells[number + 1].dataset.value;
      return value === "" ? null : Number(value);
    }),
    backgroundColor: shade,
    borderColor: shade,
    borderDash: head.dataset.colour === "usual" ? [6, 4] : [],
    pointStyle: !isLine ? "rect" : head.dataset.colour === "usual" ? "line" : "circle",
    pointRadius: head.dataset.colour === "usual" ? 0 : 2,
    borderWidth: isLine ? 2 : 0,
    order: isLine ? 0 : 1,
    stack: isLine ? head.textContent : "bars",
  };
}

/* Tick positions for duration axes, in seconds. */
const STEPS = [0.1, 0.5, 1, 5, 15, 60, 300, 900, 3600, 14400, 43200, 86400, 259200, 864000, 2592000];

function ticksBetween(least, most) {
  const steps = STEPS.filter((value) => value >= least && value <= most);
  return (steps.length > 1 ? steps : [least, ...steps, most]).map((value) => ({ value }));
}

function duration(seconds, units) {
  const [size, name] = units.findLast(([size]) => seconds >= size) ?? units[0];
  return `${Number((seconds / size).toPrecision(2))} ${name}`;
}

function drawPlots() {
  for (const canvas of document.querySelectorAll("canvas[data-plot]")) {
    const table = document.querySelector(`table[data-of="${canvas.dataset.plot}"]`);
    const heads = [...table.tHead.rows[0].cells].slice(1);
    const rows = [...table.tBodies[0].rows];
    const units = canvas.dataset.units && JSON.parse(canvas.dataset.units);
    new Chart(canvas, {
      data: {
        labels: rows.map((row) => row.cells[0].textContent),
        datasets: heads.map((head, number) => dataset(head, number, rows)),
      },
      plugins: [mark],
      options: {
        responsive: true,
        maintainAspectRatio: false,
        interaction: { mode: "index", intersect: false },
        scales: {
          x: { stacked: true, grid: { display: false }, ticks: { maxRotation: 0 } },
          y: units
            ? {
                type: "logarithmic",
                afterBuildTicks: (axis) => { axis.ticks = ticksBetween(axis.min, axis.max); },
                ticks: { callback: (value) => duration(value, units) },
              }
            : { stacked: true, beginAtZero: true, suggestedMax: 5, ticks: { precision: 0 } },
        },
        plugins: {
          legend: { display: heads.length > 1, position: "bottom", labels: { usePointStyle: true, boxHeight: 8 } },
          tooltip: units
            ? { callbacks: { label: (item) => `${item.dataset.label}: ${duration(item.raw, units)}` } }
            : {},
        },
      },
    });
  }
}

drawPlots();
